/** A broker is often fenced because it has lost the store, so the check before its next start may wait for long. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { NodeIdCheck } from '../../src/start/rejoin.ts'
import { StoreError } from '../../storage/objects/object-store.ts'

test('a stop ends the wait for the store', async () => {
  const stopping = new AbortController()
  const away = async (): Promise<never> => {
    assert.ok(!stopping.signal.aborted, 'a request after the stop')
    setImmediate(() => stopping.abort())
    throw new StoreError('unavailable', 'away')
  }
  const check = new NodeIdCheck({ nodeId: 1, incarnation: 1 })
  await assert.rejects(check.assertFree({ get: away, list: away }, stopping.signal), StoreError)
})
