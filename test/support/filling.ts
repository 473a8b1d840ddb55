/** Fills a store as producers do, so that it still takes a few bytes at the end. */
import { randomBytes } from 'node:crypto'
import { setTimeout as sleep } from 'node:timers/promises'
import { batchOf, produce } from '../api/support.ts'
import { eventually } from './broker.ts'
import type { TestBroker } from './broker.ts'
import { RawClient } from './raw-client.ts'

export const LARGE_VALUE_BYTES = 4000

/** 800 kB that compress little. */
export function largeBatch(): Uint8Array {
  return batchOf(Array.from({ length: 200 }, () => randomBytes((LARGE_VALUE_BYTES * 3) / 4).toString('base64')))
}

/** Sends each batch when the one before is in the table, until the broker reports that the store is full. */
export async function fillByProducing(broker: TestBroker, name: string, pauseMs = 0): Promise<void> {
  const client = await RawClient.connect(broker.address)
  const isFull = (): boolean => broker.log.some(line => line['code'] === 'store.full')
  const isFlushed = async (): Promise<boolean> =>
    !/"unflushedRecords": ?[1-9]/.test(await (await fetch(`${broker.http}/v1/topics/${name}`)).text())
  // A merge or a flush may be refused before a batch is.
  for (let isRefused = false; !(isRefused && isFull());) {
    isRefused = (await produce(client, { name }, largeBatch(), { timeoutMs: 2000 })).errorCode !== 0
    await eventually('a flush', async () => isFull() || (await isFlushed()))
    await sleep(pauseMs)
  }
  client.close()
}
