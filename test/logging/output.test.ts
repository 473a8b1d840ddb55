/** The log in a process of its own, whose standard output fails or is not read. */
import assert from 'node:assert/strict'
import { execFileSync, spawn } from 'node:child_process'
import { once } from 'node:events'
import { closeSync, constants, mkdtempSync, openSync, readFileSync, rmSync, truncateSync } from 'node:fs'
import { Socket } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { after, test } from 'node:test'
import { eventually } from '../support/broker.ts'

const folder = mkdtempSync(join(tmpdir(), 'bayou-log-'))
after(() => rmSync(folder, { recursive: true }))
const LINES = 6000
const DROPPED = 'lines of the log were dropped, because it could not be written'

/** Logs 6 MB, reports the count of dropped lines, and exits on request. */
function flood(t, stdout, limit = 'unlimited') {
  const script = `
    import { createLogger } from ${JSON.stringify(import.meta.resolve('../../src/logging/logging.ts'))}
    import { droppedLogLines } from ${JSON.stringify(import.meta.resolve('../../src/logging/output.ts'))}
    const log = createLogger({ 'log.level': 'info', 'log.format': 'json' })
    for (let n = 0; n < ${LINES}; n++) log.info({ n }, 'x'.repeat(1000))
    process.on('message', () => process.exit(0)).send(droppedLogLines())`
  const command = ['-c', `ulimit -f ${limit}; exec "$@"`, 'bash', process.execPath, '--input-type=module', '--eval', script]
  const child = spawn('bash', command, { stdio: ['ignore', stdout, 'inherit', 'ipc'] })
  t.after(() => child.kill('SIGKILL'))
  const exited = once(child, 'exit')
  const dropped = Promise.race([once(child, 'message'), exited.then(([code]) => assert.fail(`exited with ${code}`))]).then(
    ([count]) => count,
  )
  return { child, dropped, exit: () => (child.send('exit'), exited.then(([code]) => code)) }
}

function assertWhole(output, dropped) {
  const lines = output.trimEnd().split('\n').map(JSON.parse)
  const last = lines.pop()
  assert.ok(dropped > 0)
  assert.deepEqual([last.msg, last.lines], [DROPPED, dropped])
  assert.deepEqual(
    lines.map(({ n }) => n),
    Array.from({ length: LINES - dropped }, (_, n) => n),
  )
}

test('a socket that is not read holds nothing up, and later gets the first lines and the count of the others', async t => {
  const { child, dropped, exit } = flood(t, 'pipe')
  const count = await dropped
  let output = ''
  child.stdout.on('data', chunk => (output += chunk))
  await eventually('the count', () => output.slice(-200).includes(DROPPED))
  assert.equal(await exit(), 0)
  assertWhole(output, count)
})

test('a pipe that is never read holds up neither the process nor its exit', async t => {
  const path = join(folder, 'pipe')
  execFileSync('mkfifo', [path])
  const [reader, writer] = [openSync(path, constants.O_RDONLY | constants.O_NONBLOCK), openSync(path, 'w')]
  const { dropped, exit } = flood(t, writer)
  closeSync(writer)
  assert.ok((await dropped) > 0)
  assert.equal(await exit(), 0)
  assert.match(await text(new Socket({ fd: reader, writable: false })), /^\{.*"n":0,/)
})

test('a file that is full ends nothing, and gets the lines that waited when it has room again', async t => {
  const path = join(folder, 'file')
  const file = openSync(path, 'a')
  truncateSync(path, 8192 * 1024)
  const { dropped, exit } = flood(t, file, '8192')
  closeSync(file)
  const count = await dropped
  truncateSync(path)
  await eventually('the count', () => readFileSync(path, 'utf8').includes(DROPPED))
  assert.equal(await exit(), 0)
  assertWhole(readFileSync(path, 'utf8'), count)
})
