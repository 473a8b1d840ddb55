/** A kernel that is wrong, traps, runs out of memory or cannot start costs time and a warning, but no byte. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Kernel, MIB } from '../../../storage/kernels/kernel.ts'
import { eventually, removeStore, startTestBroker } from '../../support/broker.ts'
import { asLatin1, byReference, fileOf, takeFaults, valuesIn } from './both.ts'

/** Takes the place of a function of the kernels: `{ name, call(real, args, kernel) }`. */
let flaw = null
const start = Kernel.start.bind(Kernel)
Kernel.start = (_bytes, imports) => {
  const kernel = start(32 * MIB, imports)
  const flawed = ([name, real]) => [name, (...args) => (flaw?.name === name ? flaw.call(real, args, kernel) : real(...args))]
  return Object.assign(kernel, { exports: Object.fromEntries(Object.entries(kernel.exports).map(flawed)) })
}

const documentsOf = (count, text = '') => Array.from({ length: count }, (_, n) => JSON.stringify({ id: n * n, name: `user ${n}${text}` }))
const documents = documentsOf(5000)
const { file: expected } = await byReference(() => fileOf(documents))

async function withFlaw(name, call, work) {
  flaw = { name, call }
  try {
    return await work()
  } finally {
    flaw = null
  }
}

const OUTSIDE = 2 ** 30

test('a reader that puts another value into a column is found out, and the reference writes the file', async () => {
  const misread = (real, args, { bytes }) => (bytes.write('U', bytes.indexOf('user', args[1])), real(...args))
  const { file } = await withFlaw('readDocument', misread, () => fileOf(documents))
  assert.deepEqual(takeFaults(), ['the reader and the reference differ'])
  assert.ok(file.equals(expected))
})

test('a reader that traps late', async () => {
  const late = (real, args) => real(...(args[3] === 4000 ? args.with(0, OUTSIDE) : args))
  const { file } = await withFlaw('readDocument', late, () => fileOf(documents))
  assert.deepEqual(takeFaults(), ['the reader has trapped: memory access out of bounds'])
  assert.ok(file.equals(expected))
})

test('a writer of pages that is wrong or traps', async () => {
  const wrong = (real, args, { bytes }) => {
    const end = real(...args)
    bytes[end - 1] ^= 1
    return end
  }
  const options = { rowGroupRows: 100 }
  const reference = await byReference(() => fileOf(documents, options))
  for (const [call, fault] of [
    [wrong, 'the writer of pages and the reference differ'],
    [(real, args) => real(...args.with(0, OUTSIDE)), 'the reader has trapped: memory access out of bounds'],
  ]) {
    const { file } = await withFlaw('writeDeltas', call, () => fileOf(documents, options))
    assert.deepEqual(takeFaults(), [fault])
    assert.ok(file.equals(reference.file))
  }
})

test('a printer that traps, and then one that is wrong', async () => {
  const trapping = (real, args) => real(...args.with(2, OUTSIDE))
  assert.deepEqual(await withFlaw('printRows', trapping, () => valuesIn(expected)), asLatin1(documents))
  assert.deepEqual(takeFaults(), ['the printer has trapped: memory access out of bounds'])
  const wrong = (real, args, { bytes }) => {
    const next = real(...args)
    bytes[args[5]] ^= 1
    return next
  }
  assert.deepEqual(await withFlaw('printRows', wrong, () => valuesIn(expected)), asLatin1(documents))
  assert.deepEqual(takeFaults(), ['the printer and the reference differ'])
  assert.deepEqual(await valuesIn(expected), asLatin1(documents))
})

test('columns that outgrow the memory', async () => {
  const large = documentsOf(40, 'x'.repeat(300_000))
  const { file } = await fileOf(large)
  assert.deepEqual(takeFaults(), ['the memory of the reader is full'])
  assert.ok(file.equals((await byReference(() => fileOf(large))).file))
  const one = documentsOf(1, 'x'.repeat(12 * MIB))
  assert.deepEqual(await valuesIn((await fileOf(one)).file), asLatin1(one))
  assert.deepEqual(takeFaults(), ['the memory of the printer is full'])
  assert.deepEqual(await valuesIn(file), asLatin1(large))
  takeFaults()
})

for (const isLimited of [true, false])
  test(`a broker ${isLimited ? 'that cannot start the kernels warns' : 'does not warn of the kernels'}, and fills its table`, async t => {
    const limit = `--import=data:text/javascript,process.getBuiltinModule('v8').setFlagsFromString('--wasm-max-mem-pages=2000')`
    const broker = await startTestBroker({ args: ['--http-api', 'write'], env: isLimited ? { NODE_OPTIONS: limit } : {} })
    t.after(() => broker.kill().then(() => removeStore(broker.store)))
    const post = async (path, body) => {
      const headers = { 'content-type': 'application/json' }
      const answer = await fetch(`${broker.http}/api/v1${path}`, { method: 'POST', headers, body: JSON.stringify(body) })
      assert.ok(answer.ok, await answer.text())
    }
    await post('/topics', {
      name: 'users',
      partitions: 1,
      configs: { 'bayou.value.format': 'auto', 'bayou.table.flush.interval.ms': '100' },
    })
    await post('/topics/users/records', { records: documents.slice(0, 1000).map(value => ({ value })) })
    await eventually('the flush', async () => (await (await fetch(`${broker.http}/v1/topics/users`)).json()).table.unflushedRecords === 0)
    assert.equal(await broker.stop(), 0)
    const faults = broker.log.flatMap(({ fault }) => fault?.split(':')[0] ?? [])
    assert.deepEqual(faults, isLimited ? ['the kernels cannot start'] : [])
  })
