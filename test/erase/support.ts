/** Brokers in virtual time whose records have keys. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { encodeBatch } from '../../protocol/records/encoder.ts'
import { InlineCheckpointEngine } from '../support/inline-checkpoint-engine.ts'
import { loadTable } from '../../storage/delta/load.ts'
import { stateOf } from '../../storage/delta/table-state.ts'
import type { ObjectStore } from '../../storage/objects/object-store.ts'
import { InlineParquet } from '../../storage/parquet/inline-parquet.ts'
import { SimEnv } from '../simulation/sim-env.ts'
import type { TestBroker } from '../storage/engine/support.ts'

export const parquet = new InlineParquet()
export const signal = new AbortController().signal

export function simulated(title: string, body: (env: SimEnv) => Promise<void>): void {
  test(title, () => {
    const env = new SimEnv(1)
    return env.run(body(env), 7 * 86_400_000)
  })
}

export async function send(broker: TestBroker, topicId: string, ...pairs: [key: string | Buffer, value: string | null][]) {
  const log = broker.log(topicId)
  if (log.endCheck !== null) await log.endCheck()
  const records = pairs.map(([key, value]) => ({ timestamp: 1, key: Buffer.from(key), value: value === null ? null : Buffer.from(value) }))
  assert.equal(log.append(encodeBatch({ baseOffset: 0, records }), { origin: 'client' }).kind, 'appended')
  assert.equal(await new Promise(resolve => log.whenDurable(log.logEndOffset - 1, resolve)), 'durable')
}

export async function tableAt(env: SimEnv, store: ObjectStore, location: string) {
  return stateOf({ location, snapshot: (await loadTable(store, env.clock, location, new InlineCheckpointEngine())).snapshot })
}
