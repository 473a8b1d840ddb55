/** A *gap* is a way in which the column of a view may lack the value of its field. The view raises an error in each row that has one. */
import { SqlError } from '../errors.ts'
import { literal } from '../sql-text.ts'

/** Where a gap was met. */
export interface Sighting {
  /** As JSON, and cut if it is long. */
  readonly value?: string | null
  readonly topic?: string
  readonly partition?: number | null
  readonly offset?: number | null
}

export interface Gap {
  /** What the result lacks, without a period. It identifies the gap. */
  readonly text: string
  /** Sentences that say what the user can do. */
  readonly advice?: string | undefined
  /** Whether a running backfill may close it. */
  readonly mayPass?: boolean | undefined
  /** Changes the views so that the statement can run again. Returns false if that cannot help. */
  readonly close?: ((sighting: Sighting) => Promise<boolean>) | undefined
  /** Returns statements to run instead. */
  readonly suggest?: (() => Promise<SqlError['suggestions']>) | undefined
  /** Finds the record, if the sighting has only the value. */
  readonly locate?: ((value: string) => Promise<Sighting>) | undefined
}

/** A gap, with a SQL condition for the rows that have it, and SQL for the value to show. */
export type RowGap = Gap & { readonly when: string; readonly value?: string }

/** SQL for the parts of a `Sighting`. */
export type Seen = { readonly [Part in keyof Sighting]?: string }

const VALUE_LENGTH_MAX = 100

export function shortened(json: string): string {
  return `left(${json}, ${VALUE_LENGTH_MAX})`
}

export class Gaps {
  readonly #raised: Gap[] = []
  /** No value in a message can pass for it. */
  readonly #code = `bayou gap ${crypto.randomUUID()}`
  readonly #waived = new Set<string>()

  /**
   * Returns SQL that raises the error of a gap, or NULL if the user accepts it. With `numberType`, it is a cast that fails: `error` is
   * volatile, so DuckDB takes it neither in the keys of a window, nor in TRY, nor in an alias that the statement uses.
   */
  raise(gap: Gap, seen: Seen, numberType?: string): string {
    if (this.#waived.has(gap.text)) return 'NULL'
    const parts = Object.entries(seen).map(([name, sql]) => `${literal(name)}, ${name === 'value' ? shortened(sql) : sql}`)
    const text = `${literal(`${this.#code} ${this.#raised.push(gap) - 1} `)} || hex(json_object(${parts.join(', ')})::VARCHAR)`
    return numberType === undefined ? `error(${text})` : `CAST(${text} AS ${numberType})`
  }

  /** Returns SQL for `value` that raises an error in the rows with one of the gaps. */
  around(value: string, gaps: readonly RowGap[], seen: Seen): string {
    const branches = gaps
      .filter(({ text }) => !this.#waived.has(text))
      .map(gap => `WHEN ${gap.when} THEN ${this.raise(gap, { ...seen, ...(gap.value !== undefined && { value: gap.value }) })}`)
    return branches.length === 0 ? value : `CASE ${branches.join(' ')} ELSE ${value} END`
  }

  /** Returns null for another error. */
  behind(error: unknown): { readonly gap: Gap; readonly sighting: Sighting } | null {
    const [, index, hex] = (error instanceof SqlError && new RegExp(`${this.#code} (\\d+) ([\\dA-F]+)`).exec(error.message)) || []
    if (hex === undefined) return null
    return { gap: this.#raised[Number(index)]!, sighting: JSON.parse(Buffer.from(hex, 'hex').toString()) as Sighting }
  }

  /** Returns false if it has been waived before. */
  waive({ text }: Gap): boolean {
    return this.#waived.size < this.#waived.add(text).size
  }
}

export function lackText({ text, advice = '' }: Gap, { value, partition, offset }: Sighting = {}): string {
  const place = typeof offset === 'number' ? ` at partition ${partition}, offset ${offset}` : ''
  return `${text}${typeof value === 'string' ? `: ${value}${place}` : place && `, as${place}`}. ${advice}`.trim()
}
