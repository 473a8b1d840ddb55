/** V8 drops compiled code with the last object of a class that it was compiled for. Neither a pause nor other work may cause that. */
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { test } from 'node:test'

const source = path => JSON.stringify(new URL(`../../${path}`, import.meta.url).href)
const run = (flags, program) => execFileSync(process.execPath, [...flags, '--input-type=module', '-e', program], { encoding: 'utf8' })

test('a pause starts no collection, as it does if the heap is not tuned', { timeout: 120_000 }, () => {
  const collectsWithin = (ms, setUp) =>
    run(
      ['--expose-gc', '--memory-reducer-delay-ms=100', '--gc-memory-reducer-start-delay-ms=100'],
      `const { tuneHeap } = process.getBuiltinModule('node:module').createRequire(${source('')})('./src/runtime/heap-flags.ts')
      ${setUp}
      globalThis.kept = Array.from({ length: 40 }, () => new Array(100_000).fill(0))
      gc()
      const [end, sinceMs] = [answer => (console.log(answer), process.exit()), performance.now()]
      const isFull = ({ detail, startTime }) => detail.kind === 4 && startTime > sinceMs
      new PerformanceObserver(list => list.getEntries().some(isFull) && end('yes')).observe({ entryTypes: ['gc'] })
      setInterval(() => performance.now() > sinceMs + ${ms} && end('no'), 100)`,
    ).trim()
  assert.deepEqual([collectsWithin(100_000, ''), collectsWithin(4000, 'tuneHeap()')], ['yes', 'no'])
})

test('the compiled reader of JSON outlives full collections between two files', () => {
  const output = run(
    ['--expose-gc', '--trace-deopt', '--no-concurrent-recompilation'],
    `const { InlineParquet } = await import(${source('storage/parquet/inline-parquet.ts')})
    const { encodeBatch } = await import(${source('protocol/records/encoder.ts')})
    const records = Array.from({ length: 20_000 }, (_, n) => ({ timestamp: n, key: null, value: Buffer.from(JSON.stringify({ n, user: { name: 'a' } })) }))
    const [parquet, batches] = [new InlineParquet(), [encodeBatch({ baseOffset: 0, records })]]
    await parquet.encode({ batches, compression: 'zstd', values: { format: 'auto', columnsMax: 200, table: [], added: [] } })
    await parquet.encode({ batches, compression: 'zstd' })
    await new Promise(setImmediate)
    for (let i = 0; i < 4; i++) gc()`,
  )
  const dropped = Array.from(output.matchAll(/<SharedFunctionInfo (\S+)>.*embedded weak objects cleared/g), ([, name]) => name)
  assert.deepEqual(
    dropped.filter(name => ['appendRecords', 'take', 'fill', '#members', 'printsTrace'].includes(name)),
    [],
  )
})
