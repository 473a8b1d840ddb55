/** Backups, and what their restores must have. */
import type { Cluster } from '../cluster.ts'
import { hasSchema, schemaOf } from '../messages.ts'
import { age } from '../model.ts'
import type { Topic } from '../model.ts'
import { Violation } from '../run.ts'
import type { Backup, Run } from '../run.ts'
import { adopt } from './derived.ts'
import { promote } from './links.ts'
import type { Draw, Operations } from './operation.ts'
import { isFree } from './topics.ts'

const drawRestore = (draw: Draw): string[] => [draw.one('newest', 'oldest'), draw.one('aged', 'keep-records')]

export const backups: Operations = {
  backup: {
    async run(run) {
      run.backingUp = run.beside(() => backUp(run, run.main))
      await run.sleep(1)
    },
  },
  restoreCluster: {
    needs: 'backup',
    draw: drawRestore,
    async run(run, _, which, aging) {
      const backup = chosen(run, which)
      if (backup === undefined) return
      await run.settle()
      const [old, cluster] = [run.main, run.newCluster()]
      await old.end()
      const said = await restore(run, backup, cluster, aging, [])
      if (said === null) throw new Violation('the restore of a cluster fails', [...run.refusals.keys()].at(-1)!)
      cluster.topics = backup.topics.map(topic => restored(run, backup, topic, cluster, aging, said, false))
      for (const family of backup.of.copied) cluster.copied.add(family)
      run.main = cluster
      // A shared cluster goes on, and the restore is a drill beside it.
      await Promise.all(Array.from({ length: old.host === null ? old.size : 1 }, () => run.addBroker(cluster)))
      for (const topic of cluster.topics) await learnFormat(cluster, topic)
      // Its links are paused, and pass no producer on.
      for (const topic of cluster.topics) if (topic.link !== null) await promote(run, { cluster, topic }, true)
    },
  },
  restoreTopic: {
    needs: 'backup',
    draw: draw => [...drawRestore(draw), draw.one('here', 'here', 'elsewhere', 'beside-other-schemas')],
    async run(run, _, which, aging, place) {
      const backup = chosen(run, which)
      const original = backup?.topics.find(({ deletion }) => deletion === null)
      if (backup === undefined || original === undefined) return
      const cluster = place === 'here' ? run.main : await run.otherCluster()
      if (place === 'beside-other-schemas' && hasSchema(original.kind))
        await cluster.http(
          'POST',
          `/subjects/decoy${run.nextNumber()}/versions`,
          schemaOf(original.kind, `Person${original.family}`, 1, true),
        )
      const isNew = place === 'here' && original.link === null && isFree(cluster, original.name)
      const name = isNew ? original.name : `copy${run.nextNumber()}`
      const said = await restore(run, backup, cluster, aging, ['--topic', original.name, '--as', name])
      if (said === null) return
      const topic = restored(run, backup, original, cluster, aging, said, true)
      const committed = topic.committed.map(offsets => [-1, ...offsets])
      const copy = { ...topic, identity: run.nextNumber(), name, link: null, derived: [], committed }
      cluster.topics.push(copy)
      cluster.copied.add(topic.family)
      await run.eventually(60_000, async () => {
        if (!(await cluster.api('GET', `/topics/${name}`)).isDone) throw new Violation('a restored topic does not appear', name)
      })
      await learnFormat(cluster, copy)
      const lost = [...cluster.topics, ...cluster.purged].find(({ identity, deletion }) => identity === topic.identity && deletion !== null)
      if (lost === undefined) return
      await adopt(run, { cluster, topic: copy }, lost.derived)
      lost.derived = []
    },
  },
}

/** A backup has all that was acknowledged before it began, and may have what was sent before it ended. */
async function backUp(run: Run, cluster: Cluster): Promise<void> {
  const atMs = run.nowMs
  const isSure = ({ link }: Topic, timestamp: number): boolean => link === null || timestamp <= run.checkedUntil
  const sure = new Set(cluster.topics.flatMap(topic => topic.records.filter(({ timestamp }) => isSure(topic, timestamp))))
  const { code, result, said } = await run.command('backup', 'create', cluster.backups, '--store', cluster.store, '--keep', run.backupsKept)
  if (code !== 0) return run.refuse('backup', said)
  await run.writes.run(async () => {
    for (const topic of cluster.topics) age(topic, run.nowMs)
    const topics = cluster.topics.map(topic => ({
      ...topic,
      formatChangedMs: topic.formatChangedMs! >= atMs ? topic.formatChangedMs : undefined,
      records: topic.records.map(record => (sure.has(record) ? record : { ...record, isDoubtful: true, isOutsideBackup: true })),
    }))
    run.backups.push({ id: result!.id, of: cluster, atMs, topics: structuredClone(topics) })
  })
}

/** If the format of a topic has changed during its backup, the restored topic may have either one. */
async function learnFormat(cluster: Cluster, topic: Topic): Promise<void> {
  if (topic.formatChangedMs === undefined || topic.deletion !== null) return
  const { configs } = await cluster.get<{ configs: { name: string; value: string }[] }>(`/topics/${topic.name}/configs`)
  topic.configs = { ...topic.configs, 'bayou.value.format': configs.find(({ name }) => name === 'bayou.value.format')!.value }
  topic.formatChangedMs = undefined
}

function chosen({ backups }: Run, which: string): Backup | undefined {
  return backups.at(which === 'newest' ? -1 : 0)
}

/** Accepts incomplete erasures only after a refusal. A restore that is not refused must have no gap to warn of. */
export async function restoreAsAdvised(run: Run, ...args: string[]): ReturnType<Run['command']> {
  const flag = '--allow-incomplete-erasures'
  const first = await run.command('backup', 'restore', ...args)
  if (first.code === 0 && /erasures? .* (is|are) /.test(first.said)) throw new Violation('a restore goes on in spite of a gap', first.said)
  return first.said.includes(flag) ? await run.command('backup', 'restore', ...args, flag) : first
}

/** Returns the warnings, or null if the restore is refused. */
async function restore(run: Run, { id, of }: Backup, into: Cluster, aging: string, flags: readonly string[]): Promise<string | null> {
  const options = ['--store', into.store, '--id', id, ...flags, ...(aging === 'aged' ? [] : ['--keep-records'])]
  const { code, said } = await restoreAsAdvised(run, of.backups, ...options)
  if (code !== 0) run.refuse('restore', said)
  return code === 0 ? said : null
}

/**
 * A restore repeats the erasures of the original and of the cluster that gets the topic. It may repeat those of other topics that descend from
 * the same one. If it says so, it may miss what a condition has not seen.
 */
function restored(run: Run, backup: Backup, original: Topic, into: Cluster, aging: string, said: string, isAlone: boolean): Topic {
  const topic = structuredClone(original)
  const warnsOfUnseen = /by a condition|erasure.*had left/.test(said)
  for (const { cluster, identity, atMs, records, unseen } of run.erasures) {
    const isRead = cluster === backup.of || cluster === into
    const isKnown = isRead && (identity === topic.identity || (isAlone && atMs > backup.atMs))
    for (const record of topic.records) {
      if (!records.has(record.timestamp) || record.gone === 'erased') continue
      if (record.value === null && !record.isDoubtful && unseen.size > 0) Object.assign(record, { isDoubtful: true, mayBeSpared: true })
      else if (isKnown && !(unseen.has(record.timestamp) && warnsOfUnseen)) record.gone = 'erased'
      else Object.assign(record, { isDoubtful: true, isOutsideBackup: false })
    }
  }
  if (topic.deletion !== null) topic.deletion = { ...topic.deletion, atMs: topic.deletion.atMs + run.nowMs - backup.atMs - run.world.lagMs }
  // Without the policy `delete`, `retention.ms` is not in effect, and is restored as it was.
  const inEffect = [...(topic.configs['cleanup.policy']!.includes('delete') ? ['retention.ms'] : []), 'bayou.table.retention.ms']
  const retentions = inEffect.filter(name => aging !== 'aged' && name in topic.configs)
  return { ...topic, former: [], configs: { ...topic.configs, ...Object.fromEntries(retentions.map(name => [name, '-1'])) } }
}
