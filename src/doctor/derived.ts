/**
 * Verifies what is derived from a topic's table: its change data, its Iceberg metadata and its current-state table. Damage to these loses
 * no records.
 */
import { provingAbsence } from '../../storage/objects/absence.ts'
import { atOnce } from '../../storage/tasks/at-once.ts'
import { listAll } from '../../storage/backup/objects.ts'
import { notesKeyOf } from '../../storage/current/table-format.ts'
import { decodePath } from '../../storage/delta/actions.ts'
import { DeltaError } from '../../storage/delta/errors.ts'
import { readCommits } from '../../storage/delta/load.ts'
import { durationProperty, hasChangeDataFeed } from '../../storage/delta/schema.ts'
import type { SnapshotView } from '../../storage/delta/snapshot.ts'
import { Publications } from '../../storage/iceberg/publications.ts'
import type { TopicRecord } from '../../storage/journal/entries.ts'
import { StoreError } from '../../storage/objects/object-store.ts'
import { icebergFolders } from '../../storage/paths.ts'
import { defectOf, findLostFiles } from './data-files.ts'
import type { FileCheck } from './data-files.ts'
import type { Finding } from './finding.ts'

const OBJECTS_AT_ONCE = 8
const WEEK_MS = 7 * 86_400_000

/** Checks the change data files of the commits that are too recent for a vacuum to have deleted them. Throws StoreError. */
export async function checkChangeData(check: FileCheck, { name, location }: TopicRecord, snapshot: SnapshotView): Promise<Finding[]> {
  if (!hasChangeDataFeed(snapshot.metadata)) return []
  const sinceMs = check.env.clock.now() - (durationProperty(snapshot.metadata, 'delta.deletedFileRetentionDuration') ?? WEEK_MS)
  const findings: Finding[] = []
  try {
    for await (const { version, commit } of readCommits(check, location, snapshot.version, 0)) {
      if ((commit.commitInfo?.timestamp ?? 0) < sinceMs) break
      for (const { path, size } of commit.cdc ?? []) {
        const key = `${location}/${decodePath(path)}`
        const defect = await defectOf(check, key, size)
        const message = `${key} ${defect}. This costs no records, but readers of the change data feed cannot pass version ${version}.`
        const advice = 'Restore it from a copy, or let them begin after that version.'
        if (defect !== null) findings.push({ id: 'table.changes', severity: 'warning', subject: `topic ${name}`, message, advice })
      }
    }
  } catch (error) {
    // A damaged commit is reported by the check of the Delta log.
    if (!(error instanceof DeltaError)) throw error
  }
  return findings
}

/** Checks the newest Iceberg metadata of the table at `location`. A repair deletes damaged metadata. Throws StoreError. */
export async function checkIceberg(check: FileCheck, subject: string, location: string): Promise<Finding[]> {
  const { store, withRepair } = check
  const findings: Finding[] = []
  for (const folder of Object.values(icebergFolders).map(name => `${location}/${name}`)) {
    const problems = await icebergProblems(check, folder)
    if (problems.length > 0 && withRepair) await store.delete((await listAll(store, `${folder}/`)).map(({ key }) => key))
    const advice = `${withRepair ? 'Its folder was deleted' : '--repair deletes its folder'}, and the next client of the catalog has it written anew.`
    for (const problem of problems) {
      const message = `${problem}. This costs no records, but Iceberg readers fail.`
      findings.push({ id: 'table.iceberg', severity: withRepair ? 'warning' : 'error', subject, message, advice })
    }
  }
  return findings
}

async function icebergProblems({ store, env }: FileCheck, folder: string): Promise<string[]> {
  const problems: string[] = []
  try {
    const newest = await new Publications(store, env, folder).newest()
    await atOnce(OBJECTS_AT_ONCE, Object.values(newest?.publication.bayou.parts ?? {}), async ({ name, bytes }) => {
      const found = await provingAbsence(store).head(`${folder}/${name}`)
      if (found?.bytes !== bytes) problems.push(`${folder}/${name} ${found === null ? 'is missing' : `does not have ${bytes} bytes`}`)
    })
  } catch (error) {
    if (!(error instanceof StoreError && error.kind === 'invalid')) throw error
    problems.push(error.message.replace(/: .*/, ''))
  }
  return problems
}

export function rebuildAdvice(location: string): string {
  return `Restore it from a copy. Otherwise delete ${location}/: the next record has the table built again, from the records that the topic still has.`
}

/** Checks the data files of a current-state table, and its notes file, which has recent deletes and waiting changes. Throws StoreError. */
export async function checkCurrentFiles(check: FileCheck, subject: string, location: string, first: SnapshotView): Promise<Finding[]> {
  const about = { id: 'table.current', subject }
  const { lost, unchecked } = await findLostFiles(check, { subject, location, hasOwnFiles: false }, first)
  const findings = lost.map(({ file, how }): Finding => {
    const message = `${location}/${decodePath(file.path)} ${how}. It had the rows of ${file.records ?? 'some'} keys.`
    return { ...about, severity: 'error', message, advice: rebuildAdvice(location) }
  })
  const key = notesKeyOf(location, first.txns)
  const defect = key === null ? null : await defectOf(check, key)
  if (defect !== null && key === notesKeyOf(location, ((await check.load(location)) ?? first).txns)) {
    const message = `${key} ${defect}. It had the recent deletes, and the changes that waited for an earlier one.`
    findings.push({ ...about, severity: 'error', message, advice: rebuildAdvice(location) })
  }
  return [...unchecked, ...findings]
}
