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
        const message = `${key} ${defect}. No records are lost, but change data feed readers cannot read past version ${version}.`
        const advice = 'Restore the file from a backup or an older object version, or start these readers after that table version.'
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
    const advice = `${withRepair ? 'The Iceberg metadata folder was deleted' : 'Add --repair to delete the Iceberg metadata folder'}. It is regenerated the next time a client loads the table from the catalog.`
    for (const problem of problems) {
      const message = `${problem}. No records are lost, but Iceberg readers will fail.`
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
      if (found?.bytes !== bytes)
        problems.push(`${folder}/${name} ${found === null ? 'is missing' : `does not have the expected size (${bytes} bytes)`}`)
    })
  } catch (error) {
    if (!(error instanceof StoreError && error.kind === 'invalid')) throw error
    problems.push(error.message.replace(/: .*/, ''))
  }
  return problems
}

export function rebuildAdvice(location: string): string {
  return `Restore the object from a backup or an older object version. Otherwise delete ${location}/. When the next record arrives, the table is rebuilt from the records that the topic still retains.`
}

/** Checks the data files of a current-state table, and its notes file, which has recent deletes and waiting changes. Throws StoreError. */
export async function checkCurrentFiles(check: FileCheck, subject: string, location: string, first: SnapshotView): Promise<Finding[]> {
  const about = { id: 'table.current', subject }
  const { lost, unchecked } = await findLostFiles(check, { subject, location, hasOwnFiles: false }, first)
  const findings = lost.map(({ file, how }): Finding => {
    const message = `${location}/${decodePath(file.path)} ${how}. The file contained the current rows for ${file.records ?? 'an unknown number of'} key${file.records === 1 ? '' : 's'}.`
    return { ...about, severity: 'error', message, advice: rebuildAdvice(location) }
  })
  const key = notesKeyOf(location, first.txns)
  const defect = key === null ? null : await defectOf(check, key)
  if (defect !== null && key === notesKeyOf(location, ((await check.load(location)) ?? first).txns)) {
    const message = `${key} ${defect}. The file recorded recent deletes, and changes that were waiting for an earlier change to arrive.`
    findings.push({ ...about, severity: 'error', message, advice: rebuildAdvice(location) })
  }
  return [...unchecked, ...findings]
}
