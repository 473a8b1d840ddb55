/** Operations that remove records or whole topics, and the one that brings a topic back. */
import type { Cluster } from '../cluster.ts'
import type { Kind } from '../messages.ts'
import { age, hasCurrentTable, newTopic, trim } from '../model.ts'
import type { Configs, Sent, Topic } from '../model.ts'
import { Violation } from '../run.ts'
import type { Held, Run } from '../run.ts'
import { configsOf } from './configs.ts'
import { caughtUp, copyAnew } from './links.ts'
import type { Operations } from './operation.ts'
import { personOf, writeBeside } from './writes.ts'

export const topics: Operations = {
  trim: {
    draw: draw => [draw.one(0, 1, 2, 3), draw.one(0.5, 1)],
    async run(run, { cluster, topic }, wanted, share) {
      const partition = Number(wanted) % topic.partitions
      const known = topic.records.filter(one => one.partition === partition && one.offset !== null && !one.isDoubtful)
      if (known.length === 0) return
      const before = known[Math.ceil(Number(share) * known.length) - 1]!.offset! + 1
      const answer = await cluster.api('DELETE', `/topics/${topic.name}/records?partition=${partition}&before=${before}`)
      // The model gets the records of a transaction at its end.
      await run.writes.run(async () => undefined)
      if (run.isDone('trim', answer)) trim(topic, partition, before, run.nowMs)
    },
  },
  delete: {
    async run(run, { cluster, topic }) {
      if (topic.link !== null) return await copyAnew(run, { cluster, topic })
      if (topic.deletion !== null) return
      const { id } = await cluster.get<{ id: string }>(`/topics/${topic.name}`)
      const atMs = run.nowMs
      const answer = await cluster.api('DELETE', `/topics/${topic.name}`)
      if (!run.isDone('delete', answer, 'UNKNOWN_TOPIC_OR_PARTITION')) return
      topic.deletion = { id, atMs }
      cluster.kafka.abandoned.add(topic.name)
      await run.writes.run(async () => cluster.kafka.abandoned.delete(topic.name))
    },
  },
  undelete: {
    needs: 'delete',
    draw: draw => [draw.one('same', 'same', 'renamed')],
    async run(run, _, naming) {
      const { cluster, topic } = softDeletedOne(run) ?? {}
      if (cluster === undefined || topic === undefined) return
      const as = naming === 'same' && isFree(cluster, topic.name) ? topic.name : `back${run.nextNumber()}`
      const answer = await cluster.api('POST', `/deleted-topics/${topic.name}/undelete`, { id: topic.deletion!.id, as })
      if (!answer.isDone && !answer.wasRepeated)
        throw new Violation('a soft-deleted topic cannot be undeleted', JSON.stringify(answer.body))
      Object.assign(topic, { name: as, deletion: null })
    },
  },
  purge: {
    needs: 'delete',
    async run(run) {
      const { cluster, topic } = softDeletedOne(run) ?? {}
      if (cluster === undefined || topic === undefined) return
      const answer = await cluster.api('DELETE', `/deleted-topics/${topic.name}?id=${topic.deletion!.id}`)
      if (!answer.wasRepeated && !run.isDone('purge', answer)) return
      cluster.topics = cluster.topics.filter(one => one !== topic)
      cluster.purged.push(topic)
    },
  },
  erase: {
    draw: draw => [draw.one('key', 'key', 'where', 'newest'), draw.one('a', 'b', 'c', 'x')],
    async run(run, held, by, letter) {
      const person = (run.silent = personOf(held.topic, letter))
      await run.writes.run(async () => undefined)
      await caughtUp(run, held)
      if (run.isBusy) writeBeside(run, held)
      await erase(run, held, person, by)
      run.silent = null
    },
  },
}

/** Repeats a request that is refused for lack of a choice: with `earlier`, and with the derived topics that it cannot reach as exceptions. */
export async function requestErasure(cluster: Cluster, name: string, condition: object, earlier: 'erase' | 'keep') {
  for (let choices: { earlier?: string; except?: string[] } = {}; ;) {
    const answer = await cluster.api<{ id: string; warnings: string[] }>('POST', `/topics/${name}/erasures`, { ...condition, ...choices })
    const said = answer.isDone || answer.wasRepeated ? '' : JSON.stringify(answer.body)
    const except = Array.from(said.matchAll(/--except '(.*?)'/g), ([, topic]) => topic!)
    if (said.includes('--earlier')) choices = { ...choices, earlier }
    else if (except.length > 0) choices = { ...choices, except: [...(choices.except ?? []), ...except] }
    else return { ...answer, choices }
  }
}

/**
 * `by`: `key`, `where` for a condition on a field, `whereKey` for one on the key, which matches deletes too, or `newest` for only the last
 * record, if that is no delete.
 */
async function erase(run: Run, { cluster, topic }: Held, person: string, by: string): Promise<void> {
  const isByKey = by === 'key'
  const isOfDatabase = topic.kind === 'debezium'
  const key = isOfDatabase ? JSON.stringify({ id: person }) : person
  const history = topic.records.filter(record => record.person === person)
  const last = history.findLast(({ gone }) => gone !== 'erased')
  if (by === 'newest' && (last?.fields == null || last.gone !== null || history.some(({ isDoubtful }) => isDoubtful))) return
  const prefix = isOfDatabase ? 'after.' : ''
  const ofFields = by === 'newest' ? `${prefix}n::BIGINT = ${last!.fields!.n}` : `${prefix}note LIKE 'note-${person}-%'`
  const condition = isByKey ? { keys: [key] } : { where: by === 'whereKey' ? `hex("key") = hex('${key}')` : ofFields }
  const atMs = run.nowMs
  const { choices, ...answer } = await requestErasure(cluster, topic.name, condition, by === 'newest' ? 'keep' : 'erase')
  const takesDeletes = by !== 'where' || choices.earlier !== undefined
  const records = by === 'newest' ? [last!] : history.filter(({ fields }) => takesDeletes || fields !== null)
  const doubt = (): void => records.forEach(record => (record.isDoubtful = record.gone === null))
  if (!run.isDone('erase', answer)) return answer.wasRepeated ? doubt() : undefined
  age(topic, run.nowMs)
  const stays = (record: Sent): boolean => record.key !== null && record.gone === null && record.mayLeave.length === 0
  const hasStates = isOfDatabase || hasCurrentTable(topic) || topic.configs['cleanup.policy']!.includes('compact')
  const revives = by === 'newest' && hasStates && stays(last!) && history.some(record => record !== last && stays(record))
  if (revives && choices.earlier === undefined) throw new Violation('an erasure makes an earlier record current unasked', person)
  if (isByKey && choices.earlier !== undefined) throw new Violation('an erasure by key is refused for earlier records', person)
  run.generations.set(person, run.nextNumber())
  const timestampsOf = (some: Sent[]): Set<number> => new Set(some.map(({ timestamp }) => timestamp))
  // The condition could not see the field in all records, and says so.
  const isPartial = answer.body.warnings.some(warning => /\brows?\b.* (only in|cannot be read|could not be checked|lack)/.test(warning))
  const unseen = records.filter(({ mayLeave, gone }) => isPartial || (!isByKey && (mayLeave.length > 0 || gone !== null)))
  const followsLoss = records.some(({ mayLeave, gone }) => mayLeave.length > 0 || (gone !== null && gone !== 'erased'))
  const request = { id: answer.body.id, topic: topic.name, atMs, records: timestampsOf(records), followsLoss }
  run.erasures.push({ ...request, cluster, identity: topic.identity, person, unseen: timestampsOf(unseen) })
  if (isPartial) doubt()
  else for (const record of records) record.gone = 'erased'
}

function softDeletedOne(run: Run): Held | undefined {
  return run.topics.find(({ topic }) => topic.deletion !== null)
}

export function isFree({ topics }: Cluster, name: string): boolean {
  return !topics.some(topic => topic.name === name && topic.deletion === null)
}

/** Creates a topic from words such as `json 2 policy=compact`. Compaction takes all but the last record, and tombstones after a day. */
export async function create(run: Run, cluster: Cluster, [kind, partitions, ...words]: readonly string[]): Promise<Topic> {
  const identity = run.nextNumber()
  const eager = { 'segment.ms': '1000', 'min.cleanable.dirty.ratio': '0', 'delete.retention.ms': `${run.world.dayMs}` }
  const wanted = Object.entries({ ...eager, ...configsOf(run, ['policy=delete', 'retention=-1', ...words]) })
  const configs = Object.fromEntries(wanted.filter(([, value]) => value !== null)) as Configs
  const topic = newTopic(identity, `topic${identity}`, kind as Kind, Number(partitions), configs)
  const answer = await cluster.api('POST', '/topics', { name: topic.name, partitions: topic.partitions, configs })
  if (!run.isDone('create', answer, 'TOPIC_ALREADY_EXISTS')) throw new Error(`a topic is refused: ${JSON.stringify(answer.body)}`)
  return topic
}
