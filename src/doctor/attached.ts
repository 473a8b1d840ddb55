/**
 * Verifies the stored offsets of attached topics: topics that serve the rows of another program's table, which is in that program's store.
 */
import { atOnce } from '../../storage/tasks/at-once.ts'
import { OffsetLog } from '../../storage/attached/offset-log.ts'
import type { TopicRecord } from '../../storage/journal/entries.ts'
import { StoreError } from '../../storage/objects/object-store.ts'
import { offsetSnapshotPrefix, rowOffsetsKey } from '../../storage/paths.ts'
import { defectOf } from './data-files.ts'
import type { FileCheck } from './data-files.ts'
import { sentence } from './finding.ts'
import type { Finding } from './finding.ts'
import { checkEntries } from './log-entries.ts'

const OBJECTS_AT_ONCE = 4

/** Throws StoreError. */
export async function checkOffsetLog(check: FileCheck, { name, location }: TopicRecord): Promise<Finding[]> {
  const { store, env } = check
  const about = { id: 'attached.offsets', subject: `topic ${name}` }
  const advice = `Restore the object from a backup or an older object version. Otherwise delete ${location}/, restart the topic's leader, and reset the offsets of its consumer groups, because the rows get new offsets.`
  const log = new OffsetLog(store, env, location)
  try {
    await log.load()
  } catch (error) {
    if (!(error instanceof StoreError && (error.kind === 'invalid' || error.kind === 'unsupported'))) throw error
    return [
      {
        ...about,
        severity: 'error',
        message: sentence(`The offsets assigned to the rows of the attached table cannot be read: ${error.message}`),
        advice,
      },
    ]
  }
  const findings = await checkEntries(store, { ...about, prefix: `${location}/log/`, format: 'json' })
  findings.push(...(await checkEntries(store, { ...about, prefix: offsetSnapshotPrefix(location), format: 'json', hasGaps: true })))
  if (log.version === 0) {
    const message = `${location}/ contains no row offsets. If consumers have already read this topic, their committed offsets may now point to different rows.`
    findings.push({
      ...about,
      severity: 'warning',
      message,
      advice: "Restore the folder from a backup, or reset the offsets of the topic's consumer groups.",
    })
  }
  await atOnce(OBJECTS_AT_ONCE, log.map.fold().added, async ({ key: path, offsets, isTombstones, first, last }) => {
    const id = isTombstones ? path : offsets
    if (id === null) return
    const key = rowOffsetsKey(location, id)
    const defect = await defectOf(check, key)
    if (defect !== null)
      findings.push({ ...about, severity: 'error', message: `${key} ${defect}. Offsets ${first} to ${last} cannot be read.`, advice })
  })
  return findings
}
