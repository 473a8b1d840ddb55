/**
 * The entities that can have quotas in Kafka's model: users, client ids, both together, and addresses. Each type also has a default entity,
 * which applies to those without a quota of their own.
 */

export const entityTypes = ['user', 'client-id', 'ip'] as const
export type EntityType = (typeof entityTypes)[number]

/** The names by type. Null stands for the default. */
export type QuotaEntity = Readonly<Partial<Record<EntityType, string | null>>>

/** Limits by Kafka's names, for example `producer_byte_rate`. */
export type QuotaLimits = Readonly<Partial<Record<QuotaKey, number>>>

export const clientQuotaKeys = ['producer_byte_rate', 'consumer_byte_rate', 'request_percentage', 'controller_mutation_rate'] as const
export const ipQuotaKeys = ['connection_creation_rate'] as const
export type ClientQuotaKey = (typeof clientQuotaKeys)[number]
export type QuotaKey = ClientQuotaKey | (typeof ipQuotaKeys)[number]

/** All quotas, by {@link entityText}. */
export type QuotaTable = ReadonlyMap<string, QuotaLimits>

const folders = { user: 'users', 'client-id': 'clients', ip: 'ips' } as const satisfies Record<EntityType, string>
/** Cannot be the name of an entity, because names are encoded. */
export const defaultName = '<default>'

/** The entity as Kafka's tools call it in their configs: `users/alice/clients/<default>`. */
export function entityText(entity: QuotaEntity): string {
  const parts = entityTypes.flatMap(type => {
    const name = entity[type]
    return name === undefined ? [] : [`${folders[type]}/${name === null ? defaultName : encodeURIComponent(name)}`]
  })
  return parts.join('/')
}

/** The inverse of {@link entityText}. */
export function parseEntity(text: string): QuotaEntity {
  const words = text.split('/')
  return Object.fromEntries(
    entityTypes.flatMap(type => {
      const at = words.findIndex((word, i) => i % 2 === 0 && word === folders[type])
      const name = at < 0 ? undefined : words[at + 1]
      return name === undefined ? [] : [[type, name === defaultName ? null : decodeURIComponent(name)]]
    }),
  )
}
