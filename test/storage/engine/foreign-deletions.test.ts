/**
 * Another program deletes or overwrites objects of the store, while a broker runs or while none does. The results are those of the table in
 * docs/internals/DAMAGE.md.
 */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { InlineCheckpointEngine } from '../../support/inline-checkpoint-engine.ts'
import { TableUpkeep } from '../../../storage/delta/upkeep.ts'
import { MemoryStore } from '../../../storage/objects/memory-store.ts'
import { SimEnv } from '../../simulation/sim-env.ts'
import { textsOf } from '../partition/support.ts'
import { TestBroker, keysOf } from './support.ts'

const settings = { flushIntervalMs: 1000, options: { checkpointIntervalMs: 3000, flushedKeptMs: 60_000 } }
/** Records that are in the table, and one that is only in the write-ahead log, when the objects go. Two more follow. */
const FLUSHED = ['a', 'b', 'c', 'd', 'e', 'f']
const UNFLUSHED = 'g'
const LATER = ['h', 'i']
const ALL = 'abcdefghi'

/** What consumers read in the end, or the error of the start or of their reads. */
type Result = string | RegExp

interface Case {
  readonly objects: string
  readonly keys: RegExp
  /** [while a broker runs, while none runs]. */
  readonly deleted: readonly [Result, Result]
  readonly overwritten: readonly [Result, Result]
  /** Overwriting makes the table unreadable, so the topic takes no records after a crash. */
  readonly breaksTable?: true
}

const unreadable = /unavailable/
const cases: readonly Case[] = [
  { objects: 'new data files', keys: /topics\/.*parquet$/, deleted: [ALL, ALL], overwritten: [unreadable, unreadable] },
  { objects: 'a commit of a table', keys: /_delta_log\/0+2\.json$/, deleted: [ALL, ALL], overwritten: [unreadable, unreadable] },
  { objects: 'checkpoints of a table', keys: /checkpoint\.parquet$|_last_checkpoint$/, deleted: [ALL, ALL], overwritten: [ALL, ALL] },
  { objects: 'the log of a table', keys: /_delta_log/, deleted: [ALL, ALL], overwritten: [unreadable, unreadable], breaksTable: true },
  {
    objects: 'the folder of a table',
    keys: /^topics\/orders\//,
    deleted: [ALL, ALL],
    overwritten: [unreadable, unreadable],
    breaksTable: true,
  },
  { objects: 'checkpoints of the lane', keys: /^lanes.*checkpoints/, deleted: [ALL, ALL], overwritten: [ALL, ALL] },
  { objects: 'segments of the lane', keys: /^lanes\/\d+\/\d+\/\d+$/, deleted: [ALL, 'abcdefhi'], overwritten: [ALL, 'abcdefhi'] },
  {
    objects: 'an entry of the journal',
    keys: /meta\/journal\/0+2\.json/,
    deleted: [/is missing/, /is missing/],
    overwritten: [/damaged/, /damaged/],
  },
  { objects: 'the journal', keys: /meta\/journal/, deleted: [/is empty/, /is empty/], overwritten: [/damaged/, /damaged/] },
  { objects: 'hints', keys: /^meta\/(snapshots|tables|state)/, deleted: [ALL, ALL], overwritten: [ALL, ALL] },
]

for (const { objects, keys, breaksTable = false, ...results } of cases) {
  for (const [damage, expected] of Object.entries(results)) {
    for (const [isDead, result] of [expected[0], expected[1]].entries()) {
      const name = `${objects}, ${damage} while ${isDead === 1 ? 'no' : 'a'} broker runs: ${result === ALL ? 'nothing is lost' : String(result)}`
      test(name, () => {
        const env = new SimEnv(1)
        const store = new MemoryStore({ clock: env.clock })
        const produced = breaksTable && damage === 'overwritten' && isDead === 1 ? 'notLeader' : 'durable'
        return env.run(damaged(env, store, keys, damage === 'deleted', isDead === 1, produced, result))
      })
    }
  }
}

async function damaged(
  env: SimEnv,
  store: MemoryStore,
  keys: RegExp,
  isDeleted: boolean,
  isDead: boolean,
  produced: string,
  result: Result,
): Promise<void> {
  let isKilled = false
  const gate = (): Promise<void> | void => (isKilled ? new Promise(() => undefined) : undefined)
  const first = await TestBroker.start(env, store, { ...settings, gate })
  const topic = await first.createTopic('orders')
  await first.createTopic('another')
  for (const text of FLUSHED) {
    await first.produce(topic, [text])
    await env.clock.sleep(1500)
  }
  await first.flushed(topic)
  await new TableUpkeep(store, env, first.engine.shard(topic)!.table, new InlineCheckpointEngine()).checkpoint()
  await first.produce(topic, [UNFLUSHED])
  isKilled = isDead
  const damagedKeys = (await keysOf(store, '')).filter(key => keys.test(key))
  if (isDeleted) await store.delete(damagedKeys)
  else for (const key of damagedKeys) await store.put(key, [Buffer.from('garbage')])
  const outcome = (async (): Promise<string> => {
    const producing = isDead ? await TestBroker.start(env, store, settings) : first
    for (const text of LATER) {
      assert.equal(await producing.produce(topic, [text]), produced)
      await env.clock.sleep(1500)
    }
    isKilled = true
    const last = await TestBroker.start(env, store, settings)
    await env.clock.sleep(3000)
    return (await textsOf(last.log(topic), 0)).join('')
  })()
  if (typeof result === 'string') assert.equal(await outcome, result)
  else await assert.rejects(outcome, result)
}
