/**
 * Writes an object that names the places of tables that are not at `topics/<name>` (docs/FORMATS.md, "Places of tables"), for programs that
 * read tables without asking the broker. It is a hint: the truth is in the journal, and a lost object is written again after the next such
 * change or start.
 */
import type { TopicRecord } from '../journal/entries.ts'
import { isAttached } from '../journal/locations.ts'
import type { JournalState } from '../journal/state.ts'
import { tablePlacesKey } from '../paths.ts'
import { retry } from '../tasks/retry.ts'
import { SingleFlight } from '../tasks/single-flight.ts'
import type { TopicServices } from './topic-services.ts'

export class TablePlaces {
  readonly #deps: TopicServices
  #topics: JournalState['topics'] | null = null
  #wanted = ''
  /** Null before the object was read. */
  #written: string | null = null
  readonly #writing = new SingleFlight()

  constructor(deps: TopicServices) {
    this.#deps = deps
  }

  /** To be called with all topics after a change. Writes in the background, and only if a place has changed. */
  update(topics: JournalState['topics']): void {
    if (topics !== this.#topics) this.#wanted = placesOf(topics.values())
    this.#topics = topics
    if (this.#wanted !== this.#written) this.#deps.scope.spawn(() => this.#writing.run(() => this.#write()))
  }

  /** Another broker writes the object from now on, so the next `update` must read it again. */
  forget(): void {
    this.#written = null
  }

  /** Never rejects. */
  async #write(): Promise<void> {
    const { env, store, warn } = this.#deps
    const { signal } = this.#deps.scope
    try {
      this.#written ??= await retry(env, () => this.#read(), { signal })
      while (this.#wanted !== this.#written && !signal.aborted) {
        const text: string = this.#wanted
        await retry(env, () => store.put(tablePlacesKey, [Buffer.from(text)]), { signal })
        this.#written = text
      }
    } catch (error) {
      if (!signal.aborted) warn('the places of tables could not be written; the next change of a topic tries again', { err: error })
    }
  }

  /** If the object does not exist, all tables are at their usual places. */
  async #read(): Promise<string> {
    const bytes = await this.#deps.store.get(tablePlacesKey)
    return bytes === null ? placesOf([]) : Buffer.from(bytes).toString()
  }
}

function placesOf(topics: Iterable<TopicRecord>): string {
  const tables: Record<string, string> = {}
  for (const topic of topics) if (topic.location !== `topics/${topic.name}` && !isAttached(topic)) tables[topic.name] = topic.location
  return JSON.stringify({ v: 1, tables })
}
