/** The terms of the schema registry as the console shows them. */

export { typeNames } from '../../src/http/api/contract/topic-schemas.ts'

export const extensions = { AVRO: 'avsc', JSON: 'json', PROTOBUF: 'proto' } as const

/** What a compatibility level demands of a new version. */
export function meaningOf(level: string | null): string {
  const others = level?.endsWith('_TRANSITIVE') ? 'every earlier one' : 'the one before'
  if (level?.startsWith('BACKWARD')) return `A new version must read the data of ${others}`
  if (level?.startsWith('FORWARD')) return `A new version must be readable by ${others}`
  if (level?.startsWith('FULL')) return `A new version must read, and be readable by, ${others}`
  return level === null ? 'The registry does not disclose it' : 'New versions are not checked'
}
