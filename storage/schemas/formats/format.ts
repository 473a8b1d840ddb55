/** What the registry needs of a schema language. */
import { invalidSchema } from '../refusal.ts'
import type { SchemaSource } from '../schema-lookup.ts'

export interface ParsedSchema {
  /** The text that is stored. Two schemas are the same if this is equal, so it must not change between releases. */
  readonly canonical: string
  /** The canonical text for `normalize=true`, which also ignores ordering that has no meaning. */
  readonly normal: string
  /**
   * The text to store in place of `canonical`, which still decides whether two schemas are the same. Only for Protobuf: the messages that maps
   * imply are written out. `isGiven` if the source has them too.
   */
  readonly explicit?: { readonly text: string; readonly isGiven: boolean }
  /** A fault that other registries have accepted, such as an invalid name. Only an import may bring it in. */
  readonly flaw: string | null
  /** The flaw is an Avro default of the wrong type. Producers have such schemas, because Confluent refuses them only with `normalize`. */
  readonly isTolerated?: true
}

/** All functions throw a Refusal if a schema is invalid. */
export interface Format {
  parse(source: SchemaSource): ParsedSchema
  /** Returns why data of the writer's schema may be unreadable with the reader's; empty if they are compatible. */
  compare(reader: SchemaSource, writer: SchemaSource): readonly string[]
}

/** The flaw of a schema whose references bring versions of a type that are encoded differently. */
export function conflictText(type: string): string {
  return `its references bring different versions of ${type}, and clients differ in which one they use; let all refer to one version`
}

export const PROBLEMS_MAX = 10

/** Limits the steps of a check, whose work can grow faster than the size of its schemas. */
export class Budget {
  #steps = 1_000_000

  spend(steps = 1): void {
    this.#steps -= steps
    if (this.#steps < 0) throw invalidSchema('it is too complex to check')
  }
}
