/** Puts the users, ACLs and names of a broker's own files in force, and logs what has changed. */
import type { Broker } from '../api/common/services.ts'
import type { OwnCopy } from '../declarations/own-copy.ts'
import type { OwnFiles } from '../declarations/own-files.ts'
import type { HashedUsers, OwnUsers } from '../declarations/own-users.ts'
import { configuredAcls } from '../metadata/acl-store.ts'
import { literalWarnings, warnOfIdleAcls } from '../security/acl-warnings.ts'
import { entryText, patternText } from '../security/acls.ts'
import type { Acl } from '../security/acls.ts'
import { topicDeclarations } from '../topics/topic-declarations.ts'

const WARNINGS_MAX = 20

export function enforceUsers(broker: Broker, own: OwnUsers, { users, changes }: HashedUsers): void {
  broker.users.configure(users)
  broker.audit.fileChanged('sasl.users', 'SCRAM credentials changed', 'users', changes)
  warn(broker, 'sasl.users', own.warnings)
}

/** Enforces the copy now. The returned function does so again if the copy has changed. */
export function enforcingCopy(broker: Broker, own: OwnCopy): () => void {
  let { current, newer } = own
  enforceCopy(broker, own)
  return () => {
    if (own.current !== current || own.newer !== newer) enforceCopy(broker, own)
    ;({ current, newer } = own)
  }
}

function enforceCopy(broker: Broker, own: OwnCopy): void {
  const { config, acls, topics, audit, log } = broker
  const { declarations } = own.current
  const reserved = [...declarations.derived.map(({ name }) => name), ...(own.newer?.names ?? [])]
  topics.declared.set([...topicDeclarations(config), ...declarations.topics], reserved)
  acls.configure([...configuredAcls(config), ...own.acls])
  if (own.auditedAcls !== null) {
    const [before, after] = [textsOf(own.auditedAcls), textsOf(own.acls)]
    audit.fileChanged(
      'declarations.file',
      'ACLs deleted',
      'acls',
      [...before].filter(text => !after.has(text)),
    )
    audit.fileChanged(
      'declarations.file',
      'ACLs created',
      'acls',
      [...after].filter(text => !before.has(text)),
    )
  }
  own.auditedAcls = own.acls
  if (broker.authorizer !== null) warnOfIdleAcls(acls.all(), log)
  warn(broker, 'acls', literalWarnings(configuredAcls(config)))
  warn(broker, 'declarations.file', literalWarnings(own.acls))
}

/** The warnings of entries that are taken literally, by setting. */
export function literalsOf({ config }: Broker, { declarations, users }: OwnFiles): Record<string, readonly string[]> {
  return {
    'sasl.users': users.warnings.slice(0, WARNINGS_MAX),
    acls: literalWarnings(configuredAcls(config)),
    'declarations.file': literalWarnings(declarations.acls),
  }
}

function warn({ log }: Broker, setting: string, warnings: readonly string[]): void {
  for (const reason of warnings.slice(0, WARNINGS_MAX)) log.warn({ setting, reason }, 'a user or an ACL is taken literally')
}

function textsOf(acls: readonly Acl[]): Set<string> {
  return new Set(acls.map(acl => `${patternText(acl)}: ${entryText(acl)}`))
}
