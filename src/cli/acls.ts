/** `bayou acls`: list, create and delete. */
import type { Command } from 'commander'
import type { AclBinding } from '../contract/security.ts'
import { clusterName, isUser, operations, wildcard } from '../security/acls.ts'
import type { Operation, ResourceType } from '../security/acls.ts'
import { repeated } from './arguments.ts'
import { usageError } from './failure.ts'
import type { Cli } from './host.ts'
import { onBroker, yesOption } from './session.ts'
import type { Session } from './session.ts'
import type { Terminal } from './terminal/terminal.ts'
import { counted } from './terminal/units.ts'

interface Options {
  readonly principal?: readonly string[]
  readonly operation?: readonly string[]
  readonly topic?: readonly string[]
  readonly group?: readonly string[]
  readonly transactionalId?: readonly string[]
  readonly cluster?: boolean
  readonly prefixed?: boolean
  readonly deny?: boolean
  readonly host?: readonly string[]
}

export function acls(command: Command, cli: Cli): void {
  const sub = (name: string, summary: string): Command =>
    command
      .command(name)
      .description(summary)
      .option('--principal <name>', 'principal, such as alice, User:alice or * (repeatable)', repeated)
      .option(
        '--operation <names>',
        `comma-separated operations: ${Object.keys(operations).join(', ').toLowerCase()} (repeatable)`,
        repeated,
      )
      .option('--topic <name>', 'topic name, or * for all topics (repeatable)', repeated)
      .option('--group <id>', 'group id, or * for all groups (repeatable)', repeated)
      .option('--transactional-id <id>', 'transactional id, or * for all (repeatable)', repeated)
      .option('--cluster', 'select the cluster resource')
      .option('--prefixed', 'use prefixed ACLs, which treat resource names as prefixes')
      .option('--deny', 'use DENY ACLs instead of ALLOW ACLs')
      .option('--host <address>', 'client IP address or network that the ACL applies to (repeatable)', repeated)
  onBroker(sub('list', 'list the ACLs that match the options').alias('ls'), cli, list)
  onBroker(sub('create', 'create an ACL for each combination of principal, operation, resource and host'), cli, create)
  onBroker(sub('delete', 'delete the ACLs that match the options').option(...yesOption), cli, remove)
}

async function list(session: Session, options: Options): Promise<void> {
  const found = await matching(session, options)
  session.show({ acls: found }, () => printAcls(session.terminal, found))
}

async function create({ api, terminal, show }: Session, options: Options): Promise<void> {
  const { principals, allowed, resources } = partsOf(options)
  if ([principals, allowed, resources].some(({ length }) => length === 0))
    throw usageError(
      'an ACL needs a principal, an operation and a resource',
      'For example: --principal alice --operation read,describe --topic orders',
    )
  // The broker would store it, as Kafka does, and a denial would then protect nothing.
  const typed = principals.find(principal => !isUser(principal))
  if (typed !== undefined)
    throw usageError(
      `the principal "${typed}" would match no client: its type is ${typed.split(':')[0]}, but all clients have the type User`,
      `If this is a username, pass --principal User:${typed}`,
    )
  const permission = options.deny === true ? 'DENY' : 'ALLOW'
  const hosts = options.host ?? [wildcard]
  const made = resources.flatMap(([resourceType, resourceName]) => {
    const patternType = options.prefixed === true && resourceType !== 'CLUSTER' ? 'PREFIXED' : 'LITERAL'
    return principals.flatMap(principal =>
      allowed.flatMap(operation =>
        hosts.map((host): AclBinding => ({ principal, operation, resourceType, resourceName, patternType, permission, host })),
      ),
    )
  })
  await api.call('POST /acls', { acls: made })
  show({ acls: made }, () => printAcls(terminal, made))
}

async function remove(session: Session, options: Options): Promise<void> {
  const { api, terminal, json, show, confirm } = session
  const { principals, resources } = partsOf(options)
  if (principals.length + resources.length === 0)
    throw usageError(
      'specify the principal or resource whose ACLs you want to delete',
      'Pass --principal, --topic, --group, --transactional-id or --cluster.',
    )
  const found = await matching(session, options)
  if (!json) printAcls(terminal, found)
  if (found.length > 0) await confirm(`Delete ${counted(found.length, 'ACL')}?`)
  const deleted: AclBinding[] = []
  while (found.length > 0) deleted.push(...(await api.call('POST /acls/delete', { acls: found.splice(0, 1000) })).acls)
  show({ acls: deleted }, () => terminal.line(`Deleted ${counted(deleted.length, 'ACL')}.`))
}

/** An option that is not given matches everything. */
async function matching({ api }: Session, options: Options): Promise<AclBinding[]> {
  const { principals, allowed, resources } = partsOf(options)
  const { prefixed, deny, host } = options
  return (await api.call('GET /acls', {})).acls.filter(
    acl =>
      (principals.length === 0 || principals.includes(acl.principal)) &&
      (allowed.length === 0 || allowed.includes(acl.operation)) &&
      (resources.length === 0 || resources.some(([type, name]) => type === acl.resourceType && name === acl.resourceName)) &&
      (prefixed !== true || acl.patternType === 'PREFIXED') &&
      (deny !== true || acl.permission === 'DENY') &&
      (host === undefined || host.includes(acl.host)),
  )
}

function partsOf(options: Options): { principals: string[]; allowed: Operation[]; resources: (readonly [ResourceType, string])[] } {
  const { principal = [], operation = [], topic = [], group = [], transactionalId = [], cluster } = options
  const named = { TOPIC: topic, GROUP: group, TRANSACTIONAL_ID: transactionalId, CLUSTER: cluster === true ? [clusterName] : [] }
  return {
    principals: principal.map(name => (/^[A-Za-z]+:/.test(name) ? name.replace(/^user:/i, 'User:') : `User:${name}`)),
    allowed: operation.flatMap(names => names.split(',')).map(operationOf),
    resources: Object.entries(named).flatMap(([type, names]) => names.map(name => [type as ResourceType, name] as const)),
  }
}

/** Takes `describe-configs`, `DescribeConfigs` and `DESCRIBE_CONFIGS`. */
function operationOf(text: string): Operation {
  const names = Object.keys(operations) as Operation[]
  const found = names.find(name => name.replaceAll('_', '') === text.replaceAll(/[\s_-]/g, '').toUpperCase())
  if (found === undefined) throw usageError(`unknown operation "${text}"`, `Valid operations: ${names.join(', ').toLowerCase()}.`)
  return found
}

export function printAcls(terminal: Terminal, shown: readonly AclBinding[]): void {
  terminal.table(
    ['PRINCIPAL', 'PERMISSION', 'OPERATION', 'RESOURCE', 'NAME', 'PATTERN', 'HOST'],
    shown.map(acl => [
      acl.principal,
      { text: acl.permission, style: acl.permission === 'ALLOW' ? 'green' : 'red' },
      acl.operation,
      acl.resourceType,
      acl.resourceName,
      acl.patternType,
      acl.host,
    ]),
  )
}
