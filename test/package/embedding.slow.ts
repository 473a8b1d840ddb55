/** What `start` does to the process that calls it. */
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { after, describe, test } from 'node:test'
import { root } from '../support/source-scan.ts'
import { run, scratch, userEnv, valuesInTable } from './support.ts'

const env = { ...userEnv, NODE_COMPILE_CACHE: process.env['NODE_COMPILE_CACHE'] }

describe('in a program of its own', { concurrency: true }, () => {
  test('it prints nothing, reads no variables, changes only what EMBEDDING.md lists, and lets the process end', async () => {
    const options = { cwd: scratch(after), env: { ...env, BAYOU_STORE: './data', BAYOU_LOG_LEVEL: 'info' }, timeout: 120_000 }
    const { stdout, stderr } = await run(process.execPath, [join(import.meta.dirname, 'effects.ts')], options)
    assert.equal(stderr, '')
    const report = JSON.parse(stdout)
    assert.deepEqual(report.after, report.before)
    assert.deepEqual(report.timers, [])
    assert.deepEqual(report.flagsOfImport, [])
    const page = readFileSync(join(root, 'docs', 'EMBEDDING.md'), 'utf8')
    const listed = Array.from(page.matchAll(/^\| `(--[\w=-]+)` \|/gm), ([, flag]) => flag)
    assert.deepEqual(report.flags, listed)
  })

  test('tables are written under --input-type, which threads cannot inherit', async () => {
    const store = scratch(after)
    const program = `
      import { start } from 'bayou'
      import { produce } from './test/package/support.ts'
      await using broker = await start({ store: process.argv[1] })
      await produce(broker.address, 'a')`
    await run(process.execPath, ['--input-type=module', '-e', program, store], { cwd: root, env, timeout: 120_000 })
    assert.deepEqual(valuesInTable(store), ['a'])
  })

  test("require works in a sandbox like Jest's, which has no import() and its own modules", async () => {
    const program = `
      const file = require.resolve('bayou'), exports = {}
      const sandbox = { exports, __filename: file, process: {}, require: name => (name === 'node:vm' ? vm : assert.fail(name)) }
      vm.runInNewContext(fs.readFileSync(file, 'utf8'), sandbox)
      exports.start().then(broker => broker.stop()).then(() => console.log('stopped'))`
    assert.equal((await run(process.execPath, ['-e', program], { cwd: root, env, timeout: 120_000 })).stdout, 'stopped\n')
  })

  test('a directory is used with a warning where folders cannot be synced, as on Windows', async () => {
    const store = scratch(after)
    const program = `
      const { fsync } = fs
      fs.fsync = (fd, done) => (fs.fstatSync(fd).isDirectory() ? done(Object.assign(new Error('EPERM'), { code: 'EPERM' })) : fsync(fd, done))
      require('node:module').syncBuiltinESMExports()
      require('bayou').start({ store: process.argv[1], 'log.level': 'warn' }).then(async broker => {
        await (await import('./test/package/support.ts')).produce(broker.address, 'a')
        await broker.stop()
      })`
    const { stdout } = await run(process.execPath, ['-e', program, store], { cwd: root, env, timeout: 120_000 })
    assert.match(stdout, /cannot sync folders, so a power failure can lose the newest acknowledged records/)
    assert.deepEqual(valuesInTable(store), ['a'])
  })

  test('the example passes, and KAFKAJS.md shows it', async () => {
    const example = join(root, 'examples', 'embedded', 'orders.test.js')
    const { stdout } = await run(process.execPath, ['--test-reporter=tap', example], { env, timeout: 120_000 })
    assert.match(stdout, /^# pass 1$/m)
    const code = readFileSync(example, 'utf8').replace(/^.*\n/, '')
    assert.ok(readFileSync(join(root, 'docs', 'KAFKAJS.md'), 'utf8').includes(code))
  })
})
