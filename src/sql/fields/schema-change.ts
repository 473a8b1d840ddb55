/**
 * The schemas of a topic's rows (`SchemaHistory`), and how they differ from the newest ones (`SchemaChange`). The child process of the
 * query computes the changes from the history.
 */
import type { SchemaSource } from '../../../storage/schemas/schema-lookup.ts'
import type { LayoutFormat } from '../../../storage/values/layout/layout.ts'

export interface WrittenRows {
  /** An index into `SchemaHistory.schemas`. */
  readonly schema: number
  /** For Protobuf, the indexes or the name of the message type. */
  readonly message: readonly number[] | string
  /** Set only for values without a schema id. Their `schema` is the latest of the topic's subject. */
  readonly template?: { readonly format: LayoutFormat; readonly layout: string }
  /** The second word of the templates of the rows: their schema id in hex, or `-` if it is not in the value. */
  readonly prefix: string
}

export interface SchemaHistory {
  /** The oldest first. */
  readonly schemas: readonly SchemaSource[]
  readonly written: readonly WrittenRows[]
  /** Pairs of a column's name and the name of its message field. */
  readonly owners: readonly (readonly [string, string])[]
}

/** `path` has names of fields. `prefixes` are those of the rows. */
export type SchemaChange = { readonly path: readonly string[]; readonly prefixes: readonly string[] } & (
  | { readonly kind: 'renamed'; readonly written: readonly string[] }
  /** The rows were written without a field that cannot be null, or with a Protobuf schema that declares a default for it. */
  | { readonly kind: 'missing' | 'default' }
  /**
   * `name` is, by kind: the unit that the rows were written with, whether or not it has changed; an enum symbol of the rows that has
   * another name now; the event type of the rows.
   */
  | { readonly kind: 'unit' | 'symbol' | 'type'; readonly name: string }
)
