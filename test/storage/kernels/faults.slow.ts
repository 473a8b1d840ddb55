/** A kernel that is wrong, traps, runs out of memory or cannot start is reported, and the reference does its job. */
import assert from 'node:assert/strict'
import { execFileSync, spawnSync } from 'node:child_process'
import { join } from 'node:path'
import { test } from 'node:test'
import { Kernel, MIB } from '../../../storage/kernels/kernel.ts'
import { kernels } from '../../../storage/kernels/switch.ts'
import { InlineParquet } from '../../../storage/parquet/inline-parquet.ts'
import { ChunkDecoder } from '../../../storage/partition/chunk-decoder.ts'
import { eventually, removeStore, startTestBroker } from '../../support/broker.ts'
import { asLatin1, byKernel, byReference, fileOf, takeFaults, valuesIn } from './both.ts'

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

test('a printer that is wrong, and one that traps', async () => {
  const wrong = (real, args, { bytes }) => {
    const next = real(...args)
    bytes[args[5]] ^= 1
    return next
  }
  assert.deepEqual(await withFlaw('printRows', wrong, () => valuesIn(expected)), asLatin1(documents))
  // No sample is due now.
  assert.deepEqual(await withFlaw('printRows', wrong, () => valuesIn(expected)), asLatin1(documents))
  assert.deepEqual(takeFaults(), ['the printer and the reference differ'])
  const trapping = (real, args) => real(...args.with(2, OUTSIDE))
  assert.deepEqual(await withFlaw('printRows', trapping, () => valuesIn(expected)), asLatin1(documents))
  assert.equal(kernels.areUsed, false)
  assert.deepEqual(takeFaults(), ['the printer has trapped: memory access out of bounds'])
  assert.deepEqual(await valuesIn(expected), asLatin1(documents))
})

test('a file and a chunk that are under way are made again after a fault elsewhere', async () => {
  const misread = (real, args, { bytes }) => {
    if (args[3] === 3000) bytes.write('U', bytes.indexOf('user', args[1]))
    if (args[3] === 4000) kernels.noteFault('elsewhere')
    return real(...args)
  }
  assert.ok((await withFlaw('readDocument', misread, () => fileOf(documents))).file.equals(expected))
  assert.deepEqual(takeFaults(), ['elsewhere'])

  const parquet = new InlineParquet()
  const decode = (_source, _files, options) =>
    parquet.decode({ ...options, file: new Uint8Array(expected) }).finally(() => kernels.noteFault('elsewhere'))
  const misprint = (real, args, { bytes }) => {
    const next = real(...args)
    bytes.write('User', bytes.indexOf('user 7', args[5]))
    return next
  }
  const parts = [{ fromOffset: 0, endOffset: 100, files: [] }]
  const order = { source: {}, parts, size: { max: MIB, enough: MIB }, readBytes: MIB, epochOf: () => 0 }
  const { batches } = await withFlaw('printRows', misprint, () => new ChunkDecoder({ decode }).decode(order, 100))
  assert.ok(Buffer.concat(batches).includes(documents[7]))
  assert.deepEqual(takeFaults(), ['elsewhere'])
})

test('a backfill, a restore and the fingerprints of an erasure use no kernel', async () => {
  const parquet = new InlineParquet()
  const { file, values } = await fileOf(documents)
  const before = { ...byKernel }
  const rows = { partitions: [null], from: { partition: 0, offset: 0 }, bytesMax: Infinity, carried: [] }
  const options = { ...values.options, table: values.added, added: [] }
  const backfilled = await parquet.backfill({ file: new Uint8Array(file), compression: 'zstd', values: options, ...rows })
  await parquet.decode({ file: new Uint8Array(file), fromOffset: 0, maxBytes: 1e9, needsReference: true })
  const { rows: searched } = await parquet.findRows({ file: new Uint8Array(file), partition: 0, wanted: { secret: 'secret', records: [] } })
  assert.deepEqual([searched, byKernel], [documents.length, before])
  assert.deepEqual(await valuesIn(Buffer.concat(backfilled.parquet)), asLatin1(documents))
})

test('columns that outgrow the memory', async () => {
  const large = documentsOf(40, 'x'.repeat(300_000))
  const { file } = await fileOf(large)
  assert.equal(kernels.areUsed, true)
  assert.deepEqual(takeFaults(), ['the memory of the reader is full'])
  assert.ok(file.equals((await byReference(() => fileOf(large))).file))
  const one = documentsOf(1, 'x'.repeat(12 * MIB))
  assert.deepEqual(await valuesIn((await fileOf(one)).file), asLatin1(one))
  assert.equal(kernels.areUsed, true)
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

test('under a low limit of virtual memory, the command has space for many memories', { skip: process.platform !== 'linux' }, () => {
  const probe = 'data:text/javascript,process.on("exit",()=>[1,2,3,4].map(()=>new WebAssembly.Memory({initial:1,maximum:4096})))'
  const command = [process.execPath, '--import', probe, join(import.meta.dirname, '../../../bin/bayou.js'), '--version']
  const { status, stderr } = spawnSync('sh', ['-c', `ulimit -v ${16 * 2 ** 20} && exec "$@"`, 'sh', ...command], { encoding: 'utf8' })
  assert.deepEqual([status, stderr], [0, ''])
})

test('under a limit of virtual memory, the kernels leave space for the Parquet library', { skip: process.platform !== 'linux' }, () => {
  const script = `
    const { Kernel } = await import('${new URL('../../../storage/kernels/kernel.ts', import.meta.url).href}')
    const started = [1, 2, 3, 4, 5, 6].map(() => Kernel.start(2 ** 21, {}))
    await import('${new URL('../../../storage/parquet/parquet-library.ts', import.meta.url).href}')
    console.log(started.filter(Boolean).length)`
  const kernelsUnder = gib => {
    const command = [`ulimit -v ${gib * 2 ** 20} && exec "$@"`, 'sh', process.execPath, '--input-type=module', '-e', script]
    return Number(execFileSync('/bin/sh', ['-c', ...command], { encoding: 'utf8', env: {} }))
  }
  // Without a compile cache or the bundle, Node needs a WebAssembly memory too, to strip types.
  assert.equal(kernelsUnder(22), 0)
  assert.ok([1, 2, 3].includes(kernelsUnder(40)))
})
