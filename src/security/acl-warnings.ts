/** Warns of ACLs that have no effect, or probably another one than was meant. */
import type { Logger } from '../logging/logging.ts'
import { canMatch } from './acl-hosts.ts'
import { aclText, everyone, isUser, wildcard } from './acls.ts'
import type { Acl, AclEntry, Permission, ResourcePattern } from './acls.ts'
import type { AclEntries } from './authorizer.ts'

const examplesMax = 5
const namedMax = 100
const warningsMax = 20
const textLengthMax = 300

/** Why an ACL may match no client. */
const flaws = [
  { reason: 'their principal does not begin with User:', isIn: ({ principal }: AclEntry) => !isUser(principal) },
  { reason: 'their host is neither *, an IP address nor a network', isIn: ({ host }: AclEntry) => !canMatch(host) },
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

function selected(all: AclEntries, isWanted: (entry: AclEntry) => boolean): Omit<IdleAcls, 'reason'> {
  const found: Record<Permission, [ResourcePattern, AclEntry][]> = { DENY: [], ALLOW: [] }
  for (const [pattern, entries] of all) for (const entry of entries) if (isWanted(entry)) found[entry.permission].push([pattern, entry])
  const first = [...found.DENY, ...found.ALLOW].slice(0, namedMax)
  const acls = first.map(([pattern, entry]) => aclText({ ...pattern, ...entry }).slice(0, textLengthMax))
  return { count: found.DENY.length + found.ALLOW.length, acls }
}

export function warnOfIdleAcls(all: AclEntries, hasAuthorizer: boolean, log: Pick<Logger, 'warn'>): void {
  if (hasAuthorizer) {
    for (const { reason, ...fields } of idleAcls(all)) log.warn(fields, `ACLs have no effect: ${reason}`)
    return
  }
  const { count, acls } = selected(all, () => true)
  const message = 'the ACLs in the store have no effect: all clients may do everything unless authorizer.class.name is set'
  if (count > 0) log.warn({ count, acls: acls.slice(0, examplesMax) }, message)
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

function doubtOf({ type, pattern, name, principal }: Acl): string | null {
  // The subject of a certificate has commas too, but each of its parts has an equals sign.
  if (/[,\s]User:/.test(principal) || /^[^=]*,[^=]*$/.test(principal))
    return 'everything after the first "User:" is treated as the name of one user. Create a separate ACL for each user'
  if (/^User:\s/.test(principal)) return 'the space after "User:" is treated as part of the name. Remove it'
  if (principal !== everyone && /^[^=]*\*/.test(principal))
    return `the * is treated as part of the user's name, not as a wildcard. Only ${everyone} matches all users`
  if (pattern === 'LITERAL' && name === wildcard) return null
  if (type === 'TOPIC' ? name.includes(wildcard) : name.endsWith(wildcard))
    return 'the * is treated as part of the name, not as a wildcard. To match a prefix, use PREFIXED without the *; to match all names, use LITERAL:*'
  return type === 'TOPIC' && /[^\w.-]/.test(name) ? 'the name is not a valid topic name. Create a separate ACL for each topic' : null
}
