/**
 * Warnings about why a derived topic may lack rows or deletes, for SQL, the status and `create`. A topic lacks whatever its sources lack, so the whole
 * chain of sources is checked.
 */
import type { TableState } from '../../../../storage/delta/table-state.ts'
import type { TopicRecord } from '../../../../storage/journal/entries.ts'
import type { Broker } from '../../../api/common/services.ts'
import { haltedMirrorWarning } from '../../../link/halted-mirrors.ts'
import { hasDroppedDeletes } from './deletes.ts'

/**
 * Returns warnings about the topic's sources at all levels. `needsAll` says that the reader expects the state of all keys, so that skipping
 * the first records of a source, or dropping its deletes, is reported too.
 */
export function lacksOf(topic: TopicRecord, broker: Pick<Broker, 'journal' | 'config'>, needsAll: boolean): string[] {
  const { state } = broker.journal
  const chain = new Map([[topic.id, topic]])
  const lacks: string[] = []
  for (const link of chain.values()) {
    const { state: running = 'running', sources = [] } = link.derivation ?? {}
    if (link !== topic && running !== 'running')
      lacks.push(
        `${topic.name} may lack rows, because it stems from ${link.name}, which is ${running}. See bayou derive status ${link.name}`,
      )
    if (link !== topic) lacks.push(...[haltedMirrorWarning(link, state) ?? []].flat())
    if (needsAll && hasDroppedDeletes(link, broker))
      lacks.push(`current.${topic.name} may keep deleted keys, because the query of ${link.name} drops deletes, or once did.`)
    for (const { id, name, skipBelow } of sources) {
      const source = state.topics.get(id)
      if (source !== undefined) chain.set(id, source)
      if (needsAll && skipBelow.some(offset => offset > 0))
        lacks.push(
          `current.${topic.name} may lack keys and changes, because ${link.name} has not read the first records of ${source?.name ?? name}.`,
        )
    }
  }
  return lacks
}

/** Warns a query on a derived topic's table if another program has appended rows to it. */
export function appendedWarnings({ name, derivation }: TopicRecord, table: TableState | null): string[] {
  if (derivation === undefined || table === null) return []
  // Appended rows have no offset. A file without statistics has no null count, so its offset range decides.
  if (!table.files.some(({ nullOffsets, range }) => (nullOffsets === undefined ? range.kind === 'none' : nullOffsets > 0))) return []
  return [
    `Another program has appended rows to the derived topic ${name}. Its consumers lack them, until bayou derive detach makes records of them.`,
  ]
}
