/**
 * Schedules the bulk merges of tables, the earliest deadline first (ADR 10). At midnight all tables need one at once, so a table does
 * not wait within its maintenance pass: it gets another pass when its turn has come.
 */
export interface TurnTaker {
  /** Runs a maintenance pass. Never rejects. */
  runPass(): Promise<void>
}

export class BulkTurns {
  readonly #max: number
  /** The deadlines of the tables that wait. */
  readonly #waiting = new Map<TurnTaker, number>()
  readonly #turns = new Map<TurnTaker, 'offered' | 'taken'>()

  constructor(max: number) {
    this.#max = max
  }

  /** Returns whether the table may run one merge now. Its turn lasts until it calls `take` again, or `end`. */
  take(table: TurnTaker, deadlineMs: number): boolean {
    if (this.#turns.get(table) !== 'offered') {
      this.#turns.delete(table)
      this.#waiting.set(table, deadlineMs)
      this.#offer(table)
    }
    if (this.#turns.has(table)) this.#turns.set(table, 'taken')
    return this.#turns.has(table)
  }

  /** Ends the table's turn if it is in this state. */
  end(table: TurnTaker, state: 'offered' | 'taken' = 'taken'): void {
    if (this.#turns.get(table) !== state) return
    this.#turns.delete(table)
    this.#offer()
  }

  #offer(asking?: TurnTaker): void {
    while (this.#turns.size < this.#max && this.#waiting.size > 0) {
      const [table] = this.#waiting.entries().reduce((first, other) => (other[1] < first[1] ? other : first))
      this.#waiting.delete(table)
      this.#turns.set(table, 'offered')
      if (table !== asking) void table.runPass().finally(() => this.end(table, 'offered'))
    }
  }
}
