/** Finds ACLs that have no effect, or probably another one than was meant. Such a denial is refused, except by Kafka's API. */
import type { Logger } from '../logging/logging.ts'
import { canMatch } from './acl-hosts.ts'
import { aclText, everyone, isUser, operationsOn, wildcard } from './acls.ts'
import type { Acl, Operation, Permission } from './acls.ts'
import type { AclEntries } from './authorizer.ts'

const namedMax = 100
const warningsMax = 20
const textLengthMax = 300

/** Why an ACL may match no client. */
const flaws = [
  { reason: 'their principal does not begin with User:', isIn: ({ principal }: Acl) => !isUser(principal) },
  { reason: 'their host is neither *, an IP address nor a network', isIn: ({ host }: Acl) => !canMatch(host) },
  {
    reason: 'they take a list, a star or a blank literally, or deny an operation that their resource does not have',
    isIn: (acl: Acl) => acl.permission === 'DENY' && doubtOf(acl) !== null,
  },
]

export interface IdleAcls {
  readonly reason: string
  readonly count: number
  /** The texts of the first ones. Denials come first. */
  readonly acls: readonly string[]
}

/** Finds the ACLs that can match no client, by their reason. */
export function idleAcls(all: AclEntries): IdleAcls[] {
  return flaws.flatMap(({ reason, isIn }) => {
    const found = selected(all, isIn)
    return found.count === 0 ? [] : [{ reason, ...found }]
  })
}

function selected(all: AclEntries, isWanted: (acl: Acl) => boolean): Omit<IdleAcls, 'reason'> {
  const found: Record<Permission, Acl[]> = { DENY: [], ALLOW: [] }
  for (const [{ type, pattern, name }, entries] of all) {
    for (const { permission, operation, host, principal } of entries) {
      const acl = { type, pattern, name, permission, operation, host, principal }
      if (isWanted(acl)) found[permission].push(acl)
    }
  }
  const acls = [...found.DENY, ...found.ALLOW].slice(0, namedMax).map(acl => aclText(acl).slice(0, textLengthMax))
  return { count: found.DENY.length + found.ALLOW.length, acls }
}

export function warnOfIdleAcls(all: AclEntries, log: Pick<Logger, 'warn'>): void {
  for (const { reason, ...fields } of idleAcls(all)) log.warn(fields, `ACLs have no effect: ${reason}`)
}

/** Returns why the ACL is a denial that would protect nothing, with the remedy. Null for all other ACLs. */
export function idleDenial(acl: Acl): string | null {
  return acl.permission === 'DENY' ? idleAcl(acl) : null
}

/** As `idleDenial`, also for an ACL that would allow nothing. */
export function idleAcl(acl: Acl): string | null {
  const reason = !isUser(acl.principal)
    ? 'the principal of every client begins with User:'
    : canMatch(acl.host)
      ? doubtOf(acl)
      : 'the host must be *, an IP address or a network'
  return reason === null ? null : `"${aclText(acl).slice(0, textLengthMax)}" would ${acl.permission.toLowerCase()} nothing: ${reason}`
}

/** Returns warnings for the first ACLs in which a list or a star is taken literally. */
export function literalWarnings(acls: readonly (Acl & { readonly line?: number })[]): string[] {
  const warnings: string[] = []
  for (const acl of acls) {
    const doubt = doubtOf(acl)
    if (doubt === null) continue
    const text = aclText(acl).slice(0, textLengthMax)
    if (warnings.push(`${acl.line === undefined ? '' : `line ${acl.line}: `}In "${text}", ${doubt}.`) === warningsMax) break
  }
  return warnings
}

function doubtOf({ type, pattern, name, permission, operation, principal }: Acl): string | null {
  const known: readonly Operation[] = operationsOn[type]
  if (permission === 'DENY' && operation !== 'ALL' && !known.includes(operation))
    return `a resource of the type ${type} has only the operations ALL, ${known.join(', ')}`
  if (principal === 'User:') return 'the name of the user is missing'
  // The subject of a certificate has commas too, but each of its parts has an equals sign.
  if (/[,\s]User:/.test(principal) || /^[^=]*,[^=]*$/.test(principal))
    return 'everything after the first "User:" is treated as the name of one user. Create a separate ACL for each user'
  if (/^User:\s|[^\\]\s$/.test(principal)) return 'the space before or after the name of the user is treated as part of it. Remove it'
  if (principal !== everyone && /^[^=]*\*/.test(principal))
    return `the * is treated as part of the user's name, not as a wildcard. Only ${everyone} matches all users`
  if (pattern === 'LITERAL' && name === wildcard) return null
  if (type === 'TOPIC' ? name.includes(wildcard) : name.endsWith(wildcard))
    return 'the * is treated as part of the name, not as a wildcard. To match a prefix, use PREFIXED without the *; to match all names, use LITERAL:*'
  // The type TOPIC also covers erasures (`@erase:people`) and the subjects of the registry (`shop/order.proto`).
  return type === 'TOPIC' && /[^\w.@:/-]/.test(name) ? 'the name is not a valid topic name. Create a separate ACL for each topic' : null
}
