/** The terms of the schema registry as the console shows them. */

export { typeNames } from '../../src/contract/topic-schemas.ts'

export const extensions = { AVRO: 'avsc', JSON: 'json', PROTOBUF: 'proto' } as const

/** What a compatibility level demands of a new version. */
export function meaningOf(level: string | null): string {
  const others = level?.endsWith('_TRANSITIVE') ? 'all previous versions' : 'the previous version'
  if (level?.startsWith('BACKWARD')) return `A new version must be able to read data written with ${others}`
  if (level?.startsWith('FORWARD')) return `Data written with a new version must be readable with ${others}`
  if (level?.startsWith('FULL')) return `A new version must be backward and forward compatible with ${others}`
  return level === null ? 'Not reported by the registry' : 'New versions are not checked'
}
