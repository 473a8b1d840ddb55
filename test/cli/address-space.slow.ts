/** Each thread that loads the Parquet library has a WebAssembly memory, for which V8 reserves much address space. */
import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { join } from 'node:path'
import { test } from 'node:test'

test('under a low limit of virtual memory, the command has space for many memories', { skip: process.platform !== 'linux' }, () => {
  const probe = 'data:text/javascript,process.on("exit",()=>[1,2,3,4].map(()=>new WebAssembly.Memory({initial:1,maximum:4096})))'
  const command = [process.execPath, '--import', probe, join(import.meta.dirname, '../../bin/bayou.js'), '--version']
  const { status, stderr } = spawnSync('sh', ['-c', `ulimit -v ${16 * 2 ** 20} && exec "$@"`, 'sh', ...command], { encoding: 'utf8' })
  assert.deepEqual([status, stderr], [0, ''])
})
