/** Access control lists in Kafka's model: resources, operations and patterns, and their text in the journal. */

/** Numbers of the protocol: ResourceType, AclOperation and PatternType of Kafka. */
export const resourceTypes = { TOPIC: 2, GROUP: 3, CLUSTER: 4, TRANSACTIONAL_ID: 5, DELEGATION_TOKEN: 6, USER: 7 } as const
export const operations = {
  ALL: 2,
  READ: 3,
  WRITE: 4,
  CREATE: 5,
  DELETE: 6,
  ALTER: 7,
  DESCRIBE: 8,
  CLUSTER_ACTION: 9,
  DESCRIBE_CONFIGS: 10,
  ALTER_CONFIGS: 11,
  IDEMPOTENT_WRITE: 12,
  CREATE_TOKENS: 13,
  DESCRIBE_TOKENS: 14,
} as const
export const patternTypes = { LITERAL: 3, PREFIXED: 4 } as const
export const permissions = { DENY: 2, ALLOW: 3 } as const

export type ResourceType = keyof typeof resourceTypes
export type Operation = keyof typeof operations
export type PatternType = keyof typeof patternTypes
export type Permission = keyof typeof permissions

/** The operations that requests need on each type of resource. */
export const operationsOn = {
  TOPIC: ['READ', 'WRITE', 'CREATE', 'DELETE', 'ALTER', 'DESCRIBE', 'DESCRIBE_CONFIGS', 'ALTER_CONFIGS'],
  GROUP: ['READ', 'DELETE', 'DESCRIBE', 'DESCRIBE_CONFIGS', 'ALTER_CONFIGS'],
  CLUSTER: ['CREATE', 'DELETE', 'ALTER', 'DESCRIBE', 'CLUSTER_ACTION', 'DESCRIBE_CONFIGS', 'ALTER_CONFIGS', 'IDEMPOTENT_WRITE'],
  TRANSACTIONAL_ID: ['WRITE', 'DESCRIBE'],
  DELEGATION_TOKEN: ['DESCRIBE'],
  USER: ['CREATE_TOKENS', 'DESCRIBE_TOKENS'],
} as const satisfies Record<ResourceType, readonly Operation[]>

/** The only resource of the type CLUSTER. */
export const clusterName = 'kafka-cluster'
/** As a literal name, it stands for all resources of the type. As a host, it stands for all addresses. */
export const wildcard = '*'
/** The principal that stands for all users. */
export const everyone = 'User:*'

/** ACLs can have principals of other types, such as `Group:admins`, but no client has one. */
export function isUser(principal: string): boolean {
  return principal.startsWith('User:')
}

/** The resources to which an ACL applies. */
export interface ResourcePattern {
  readonly type: ResourceType
  readonly pattern: PatternType
  readonly name: string
}

/** One rule for the resources of a pattern. */
export interface AclEntry {
  readonly permission: Permission
  readonly operation: Operation
  /** An IP address, a network such as `10.0.0.0/8`, or the wildcard. */
  readonly host: string
  /** `User:alice` */
  readonly principal: string
}

export interface Acl extends ResourcePattern, AclEntry {}

/** The name of a pattern in the journal: `TOPIC:LITERAL:orders`. */
export function patternText({ type, pattern, name }: ResourcePattern): string {
  return `${type}:${pattern}:${name}`
}

/** The text of an entry in the journal: `ALLOW READ * User:alice`. */
export function entryText({ permission, operation, host, principal }: AclEntry): string {
  return `${permission} ${operation} ${host} ${principal}`
}

/** The form in which settings and files have an ACL. */
export function aclText(acl: Acl): string {
  return `${patternText(acl)} ${entryText(acl)}`
}

/** Returns null for a text that `patternText` did not write. */
export function parsePattern(text: string): ResourcePattern | null {
  const [, type = '', pattern = '', name = ''] = /^([A-Z_]+):([A-Z]+):([^]*)$/.exec(text) ?? []
  return isKey(type, resourceTypes) && isKey(pattern, patternTypes) ? { type, pattern, name } : null
}

/** Returns null for a text that `entryText` did not write. */
export function parseEntry(text: string): AclEntry | null {
  const [, permission = '', operation = '', host = '', principal = ''] = /^(\S+) (\S+) (\S+) ([^]*)$/.exec(text) ?? []
  if (!isKey(permission, permissions) || !isKey(operation, operations)) return null
  return { permission, operation, host, principal }
}

/** Parses a pattern and an entry: `TOPIC:LITERAL:orders ALLOW READ * User:alice`. Returns null if the text is no valid ACL. */
export function parseAcl(text: string): Acl | null {
  const [, resource = '', rest = ''] = /^(.+?) +((?:ALLOW|DENY) \S+ \S+ User:.+)$/.exec(text.trim()) ?? []
  const [pattern, entry] = [parsePattern(resource), parseEntry(rest)]
  if (pattern === null || entry === null || pattern.name === '') return null
  return pattern.type === 'CLUSTER' && pattern.name !== clusterName ? null : { ...pattern, ...entry }
}

/** The name for a number of the protocol, or null if it has none. */
export function nameOf<Names extends Readonly<Record<string, number>>>(names: Names, code: number): (keyof Names & string) | null {
  for (const name in names) if (names[name] === code) return name
  return null
}

function isKey<Names extends object>(name: string, names: Names): name is keyof Names & string {
  return Object.hasOwn(names, name)
}
