/** Warns of ACLs that have no effect, or probably another one than was meant. */
import type { Logger } from '../logging/logging.ts'
import { canMatch } from './acl-hosts.ts'
import { aclText, everyone, wildcard } from './acls.ts'
import type { Acl } from './acls.ts'
import type { AclEntries } from './authorizer.ts'

const examplesMax = 5
const warningsMax = 20

export function warnOfIdleAcls(acls: AclEntries, hasAuthorizer: boolean, log: Pick<Logger, 'warn'>): void {
  const idle = [...acls].flatMap(([pattern, entries]) =>
    entries.filter(({ host }) => !hasAuthorizer || !canMatch(host)).map(entry => aclText({ ...pattern, ...entry })),
  )
  if (idle.length === 0) return
  const message = hasAuthorizer
    ? 'ACLs have no effect: their host is neither *, an IP address nor a network'
    : 'the ACLs in the store have no effect: all clients may do everything unless authorizer.class.name is set'
  log.warn({ count: idle.length, acls: idle.slice(0, examplesMax) }, message)
}

/** Returns warnings for the first ACLs in which a list or a star is taken literally. */
export function literalWarnings(acls: readonly (Acl & { readonly line?: number })[]): string[] {
  const warnings: string[] = []
  for (const acl of acls) {
    const doubt = doubtOf(acl)
    if (doubt === null) continue
    const text = aclText(acl).slice(0, 300)
    if (warnings.push(`${acl.line === undefined ? '' : `line ${acl.line}: `}In "${text}", ${doubt}.`) === warningsMax) break
  }
  return warnings
}

function doubtOf({ type, pattern, name, principal }: Acl): string | null {
  // The subject of a certificate has commas too, but each of its parts has an equals sign.
  if (/[,\s]User:/.test(principal) || /^[^=]*,[^=]*$/.test(principal))
    return 'all that follows the first "User:" is the name of one user. Give each user an ACL'
  if (/^User:\s/.test(principal)) return 'the blank after "User:" is a part of the name. Remove it'
  if (principal !== everyone && /^[^=]*\*/.test(principal))
    return `the star is a part of the user's name. Only ${everyone} stands for all users`
  if (pattern === 'LITERAL' && name === wildcard) return null
  if (type === 'TOPIC' ? name.includes(wildcard) : name.endsWith(wildcard))
    return 'the star is a part of the name. For a prefix, write PREFIXED and no star; for all names, LITERAL:*'
  return type === 'TOPIC' && /[^\w.-]/.test(name) ? 'no topic can have that name. Give each topic an ACL' : null
}
