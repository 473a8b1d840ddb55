/** The contract as `bayou doctor --contract` runs it. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { checkContract } from '../../src/doctor/store-contract.ts'
import { examineStore } from '../../src/doctor/without-broker.ts'
import { bodyBytes } from '../../storage/objects/keys.ts'
import { MemoryStore } from '../../storage/objects/memory-store.ts'
import { StoreError } from '../../storage/objects/object-store.ts'
import { keysOf } from '../storage/objects/contract.ts'
import { testEnv } from '../support/env.ts'

async function findingsOn(store: MemoryStore): Promise<string[]> {
  await store.put('probe/of-another', [])
  const findings = await checkContract(store, testEnv(), () => {})
  assert.deepEqual(keysOf(await store.list('')), ['probe/of-another'])
  return findings.map(({ severity, message }) => `${severity} ${message}`)
}

test('a correct store passes, and keeps only what it had', async () => {
  assert.match((await findingsOn(new MemoryStore())).join('\n'), /^ok The store passes all \d+ compatibility checks\.$/)
})

test('a fault that the probe of a start does not see is named', async () => {
  const store = new MemoryStore()
  const list = store.list.bind(store)
  store.list = (prefix, options) => list(prefix, { ...options, limit: Math.min(options?.limit ?? 1000, 1000) })
  assert.match((await findingsOn(store)).join('\n'), /^error The store failed the check that it lists more than one page: .*$/)
})

test('a secret in a wrong address is not repeated', async () => {
  for (const url of ['az://c/p?sv=1&sig=hidden', 's3://id:hidden@bucket/p', 'https://127.0.0.1/c?sig=hidden']) {
    const findings = await examineStore(url, testEnv(), () => {})
    assert.match(findings[0]!.message, /\*\*\*/)
    assert.doesNotMatch(JSON.stringify(findings), /hidden/)
  }
})

test('a store that refuses to abort an upload in parts gets a warning, and no parts', async () => {
  const store = new MemoryStore()
  const [multipart, steps] = [store.multipart.bind(store), [] as string[]]
  store.multipart = (key, step) => {
    steps.push(step.kind)
    return step.kind === 'abort' ? Promise.reject(new StoreError('denied', 'status 403')) : multipart(key, step)
  }
  assert.equal((await findingsOn(store)).at(-1), 'warning A multipart upload failed: status 403.')
  assert.deepEqual(steps, ['begin', 'abort'])
})

test('a limit on the size of objects is named', async () => {
  const store = new MemoryStore()
  const put = store.put.bind(store)
  store.put = (key, body) => (bodyBytes(body) > 10_000_000 ? Promise.reject(new StoreError('too-large', 'status 413')) : put(key, body))
  assert.deepEqual(await findingsOn(store), [
    'error Data files can be up to 64 MiB, but the store did not accept an object of 16 MiB: status 413. It accepts 8 MiB.',
  ])
})
