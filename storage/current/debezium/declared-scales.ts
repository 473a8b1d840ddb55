/** The scales of decimals in Kafka Connect's JSON, for the format `json`, which stores the schema of a message as text and does not use it. */
import { jsonOrUndefined } from '../../json/json-or-undefined.ts'
import { digitsOf, isDecimal } from '../../values/decimal-type.ts'
import { levelAt } from '../../values/leaf-column.ts'
import type { LeafValues } from '../../values/leaf-column.ts'
import { fieldsOf } from './change-events.ts'
import type { RowView } from '../../parquet/row-view.ts'

export interface DeclaredSchema {
  /** The value of `schema`, or of `schema.fields` if that is a struct. */
  readonly text: string
  readonly scales: readonly (readonly [fieldOfAfter: string, scale: number])[]
  /** The fields that are stored as Base64, or for which `bayou.value.json.hints` states another scale. */
  readonly unscaled: readonly string[]
}

const SCHEMAS_MAX = 1000
const DECIMAL = 'org.apache.kafka.connect.data.Decimal'

export class DeclaredScales {
  readonly #known = new Map<string, DeclaredSchema>()
  #leaves: readonly LeafValues[] | undefined
  #leaf: LeafValues | undefined
  #last: { readonly bytes: Buffer; readonly schema: DeclaredSchema } | undefined

  /** The schemas of all rows so far. Empty if none declares a decimal. */
  get schemas(): DeclaredSchema[] {
    return this.#known.values().some(({ scales }) => scales.length > 0) ? [...this.#known.values()] : []
  }

  at({ typed }: RowView, row: number): DeclaredSchema | undefined {
    if (typed === null) return undefined
    if (typed.leaves !== this.#leaves) {
      this.#leaves = typed.leaves
      this.#leaf = typed.leaves.find(({ path, type }) => type === 'string' && ['schema', 'schema.fields'].includes(path.join('.')))
    }
    const [leaf, at] = [this.#leaf, typed.from + row]
    if (leaf === undefined || levelAt(leaf, at) < leaf.path.length) return undefined
    if (this.#last?.bytes.compare(leaf.bytes, leaf.starts[at], leaf.ends[at]) === 0) return this.#last.schema
    const bytes = Buffer.from(leaf.bytes.subarray(leaf.starts[at], leaf.ends[at]))
    const text = bytes.toString()
    if (!this.#known.has(text)) {
      if (this.#known.size === SCHEMAS_MAX) return undefined
      this.#known.set(text, schemaOf(text, typed.leaves))
    }
    this.#last = { bytes, schema: this.#known.get(text)! }
    return this.#last.schema
  }
}

function schemaOf(text: string, leaves: readonly LeafValues[]): DeclaredSchema {
  const scales = new Map<string, number>()
  // A text that is not JSON is a user's own field named `schema`.
  const after = membersOf(text.includes(DECIMAL) ? jsonOrUndefined(text) : null).find(({ field }) => field === 'after')
  for (const { name, field, parameters } of membersOf(after)) {
    const scale = Number(fieldsOf(parameters)['scale'])
    if (name === DECIMAL && Number.isInteger(scale) && Math.abs(scale) < 38) scales.set(String(field), scale)
  }
  const misread = leaves.flatMap(({ type, path }) => {
    const scale = path.length === 3 && path[1] === 'after' ? scales.get(path[2]!) : undefined
    return scale !== undefined && isDecimal(type) && digitsOf(type).scale !== scale ? path[2]! : []
  })
  const texts = leaves.flatMap(({ type, path }) => (type === 'string' && path[1] === 'after' && scales.has(path[2]!) ? path[2]! : []))
  return { text, scales: [...scales], unscaled: [...misread, ...texts] }
}

/** Returns the members of a struct, given its schema or the `fields` of that schema. */
export function membersOf(schema: unknown): Readonly<Record<string, unknown>>[] {
  const members = Array.isArray(schema) ? schema : fieldsOf(schema)['fields']
  return Array.isArray(members) ? members.map(fieldsOf) : []
}
