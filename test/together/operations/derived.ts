/** Trees of derived topics below a topic. A row has the timestamp of its record, and its field `n`. */
import { restoreAsAdvised } from './backups.ts'
import type { Cluster } from '../cluster.ts'
import type { Derived, Topic } from '../model.ts'
import { Violation } from '../run.ts'
import type { Held, Run } from '../run.ts'
import type { Operations } from './operation.ts'
import { requestErasure } from './topics.ts'

const TREE_MAX = 3

const changes: Readonly<Record<string, (run: Run, held: Held, one: Derived) => Promise<unknown>>> = {
  pause: async (run, { cluster }, { name }) => run.isDone('pause', await cluster.api('POST', `/derived-topics/${name}/pause`, {})),
  async split(run, { cluster }, { name }) {
    run.isDone('split', await cluster.api('PATCH', `/topics/${name}/configs`, { configs: { 'bayou.shard.partitions': '1' } }))
  },
  async alter(run, held, one) {
    if (held.topic.deletion !== null) return
    const query = one.query === 'copy' ? 'even' : 'copy'
    for (const below of treeOf(held.topic, one)) below.isWhole = false
    if (await setQuery(run, held, { ...one, query })) one.query = query
  },
  delete: remove,
  undelete: async (run, held, one) => (await remove(run, held, one)) && (await undelete(run, held, one)),
  purge: async (run, held, one) => (await remove(run, held, one)) && (await purge(held, one)),
  async erase(run, { cluster }, one) {
    const row = one.deletedMs === null ? (await rowsOf(cluster, one.name)).findLast(({ value }) => /\d/.test(value ?? '')) : undefined
    if (row === undefined) return
    const atMs = run.nowMs
    run.erasedRows.add(row.timestamp)
    const where = `n::BIGINT = ${/\d+/.exec(row.value!)![0]}`
    const answer = await requestErasure(cluster, one.name, { where }, 'keep')
    if (!run.isDone('erase', answer) || answer.body.warnings.length > 0) return
    one.erasures.push({ id: answer.body.id, topic: one.name, atMs, records: new Set([row.timestamp]), followsLoss: false })
  },
}

export const derived: Operations = {
  /** If the tree is full, it sets a query again. */
  derive: {
    draw: draw => [draw.one('copy', 'even', 'keyed'), draw.one('root', 'chain'), draw.one('delete', 'compact')],
    async run(run, { cluster, topic }, query = 'copy', place = 'root', policy = 'delete') {
      const fed = topic.derived.filter(one => chainOf(topic, one) !== null)
      if (topic.deletion !== null) return
      if (fed.length >= TREE_MAX) return void (await setQuery(run, { cluster, topic }, fed[0]!))
      const parent = place === 'chain' ? fed.at(-1) : undefined
      const one: Derived = {
        name: `derived${run.nextNumber()}`,
        parent: parent?.name ?? null,
        ancestors: parent === undefined ? [] : [parent.name, ...parent.ancestors],
        createdMs: Infinity,
        query,
        isCompacted: policy === 'compact' && query !== 'keyed',
        roots: [...(parent?.roots ?? [topic.identity])],
        isWhole: parent?.isWhole ?? true,
        deletedMs: null,
        erasures: [],
      }
      const eager = { 'cleanup.policy': 'compact', 'segment.ms': '1000', 'min.cleanable.dirty.ratio': '0' }
      const configs = { 'cleanup.policy': 'delete', 'retention.ms': '-1', ...(one.isCompacted && eager) }
      const choices = { onError: 'list', asEvents: true, skipFiltered: !one.isCompacted }
      const answer = await cluster.api('POST', '/derived-topics', { name: one.name, sql: sqlOf(topic, one), configs, ...choices })
      one.createdMs = run.nowMs
      if (run.isDone('derive', answer, 'TOPIC_ALREADY_EXISTS')) topic.derived = [...topic.derived, one]
    },
  },
  /** The next check undeletes what is deleted, and resumes what has stopped. */
  changeDerived: {
    needs: 'derive',
    draw: draw => [draw.one(0, 0, 1, 2), draw.one('restore', ...Object.keys(changes))],
    async run(run, held, which, change) {
      if (change === 'restore') return await restore(run, held, Number(which))
      const one = held.topic.derived[Number(which) % held.topic.derived.length]
      if (one !== undefined) await changes[change]!(run, held, one)
    },
  },
}

/** A restored topic or a new mirror becomes the source of the tree of its predecessor. If a query is refused, the model drops the tree. */
export async function adopt(run: Run, held: Held, tree: readonly Derived[]): Promise<void> {
  for (const one of tree) {
    one.isWhole = false
    one.roots.push(held.topic.identity)
    if (one.parent === null && !(await setQuery(run, held, one))) return
  }
  held.topic.derived = tree
}

async function setQuery(run: Run, { cluster, topic }: Held, one: Derived): Promise<boolean> {
  return run.isDone('alter', await cluster.api('PATCH', `/derived-topics/${one.name}`, { sql: sqlOf(topic, one), from: 'latest' }))
}

async function remove(run: Run, { cluster }: Held, one: Derived): Promise<boolean> {
  const atMs = run.nowMs
  if (one.deletedMs === null && run.isDone('delete', await cluster.api('DELETE', `/topics/${one.name}`), 'UNKNOWN_TOPIC_OR_PARTITION'))
    one.deletedMs = atMs
  return one.deletedMs !== null
}

/** Purges a topic whose time may be over. */
export async function undelete(run: Run, held: Held, one: Derived): Promise<void> {
  if (run.nowMs - one.deletedMs! >= run.world.keptMs - 3 * run.world.lagMs) return await purge(held, one)
  const answer = await held.cluster.api('POST', `/deleted-topics/${one.name}/undelete`, {})
  if (!answer.isDone && !answer.wasRepeated) throw new Violation('a soft-deleted topic cannot be undeleted', JSON.stringify(answer.body))
  one.deletedMs = null
}

async function purge({ cluster, topic }: Held, one: Derived): Promise<void> {
  await cluster.api('DELETE', `/deleted-topics/${one.name}`)
  topic.derived = topic.derived.filter(other => other !== one)
}

/** From the newest backup, under a new name. */
async function restore(run: Run, { cluster, topic }: Held, which: number): Promise<void> {
  const backup = run.backups.findLast(({ of }) => of === cluster)
  const saved = backup?.topics.find(({ identity }) => identity === topic.identity)?.derived.filter(one => one.restored === undefined) ?? []
  const original = saved[which % saved.length]
  if (original === undefined || topic.derived.length > TREE_MAX) return
  const name = `derived${run.nextNumber()}`
  const flags = ['--store', cluster.store, '--id', backup!.id, '--topic', original.name, '--as', name]
  const { code, said } = await restoreAsAdvised(run, cluster.backups, ...flags)
  if (code !== 0) return run.refuse('restore', said)
  const isLossy = [...saved, ...topic.derived].some(one => one.isCompacted || (!one.isWhole && one.restored === undefined))
  const misses = /not repeated/.test(said) ? 'all' : !/had left/.test(said) ? 'none' : isLossy ? 'all' : 'after a loss'
  const restored = { from: original.name, atMs: run.nowMs, misses } as const
  topic.derived = [...topic.derived, { ...structuredClone(original), name, isWhole: false, deletedMs: null, erasures: [], restored }]
  await run.eventually(60_000, async () => {
    if (!(await cluster.api('GET', `/topics/${name}`)).isDone) throw new Violation('a restored topic does not appear', name)
  })
}

function sqlOf({ name, kind }: Topic, { parent, query }: Derived): string {
  const [n, from] = [parent === null && kind === 'debezium' ? 'after.n' : 'n', parent ?? name]
  if (query === 'keyed') return `SELECT ${n}::BIGINT AS key, ${n} AS n FROM ${from} WHERE value IS NOT NULL`
  return `SELECT key, ${n} AS n FROM ${from}${query === 'even' ? ` WHERE ${n}::BIGINT % 2 = 0` : ''}`
}

/** A derived topic and those above it; null if it gets no rows, because it is restored or one of these is purged. */
export function chainOf(topic: Topic, one: Derived): Derived[] | null {
  const parent = topic.derived.find(({ name }) => name === one.parent)
  const above = one.parent === null ? [] : parent && chainOf(topic, parent)
  return above === undefined || above === null || one.restored !== undefined ? null : [one, ...above]
}

/** A derived topic and its descendants, down to purged ones. */
export function treeOf(topic: Topic, one: Derived): Derived[] {
  return [one, ...topic.derived.filter(({ parent }) => parent === one.name).flatMap(child => treeOf(topic, child))]
}

export async function rowsOf(cluster: Cluster, name: string): Promise<{ timestamp: number; value: string | null }[]> {
  const rows: { timestamp: number; value: string | null }[] = []
  const { partitions } = await cluster.get<{ partitions: unknown[] }>(`/topics/${name}`)
  for (const partition of partitions.keys())
    for (const { timestamp, value } of (await cluster.kafka.consume({ topic: name, partition })).records)
      rows.push({ timestamp, value: value && Buffer.from(value).toString() })
  return rows
}
