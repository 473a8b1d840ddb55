import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { test } from 'node:test'
import { promisify } from 'node:util'
import { root } from '../support/source-scan.ts'

const node = (...args: string[]) => promisify(execFile)(process.execPath, args, { cwd: root })

test('the bin runs on this Node', async () => {
  assert.match((await node('bin/bayou.js', '--version')).stdout, /^\d+\.\d+\.\d+\n$/)
  await assert.rejects(node('bin/bayou.js', 'config', '--nmu-partitions', '1'), { code: 2 })
})

test('an older Node is told which one the command and the library need', async () => {
  const asOlder = "--import=data:text/javascript,Object.defineProperty(process.versions, 'node', { value: '24.21.0' })"
  for (const args of [['bin/bayou.js'], ['-e', "import('bayou').then(({ start }) => start())"], ['-e', "require('bayou').start()"]])
    await assert.rejects(node(asOlder, ...args), { code: 1, stderr: /needs Node 26 or later; this is v\d/ })
})
