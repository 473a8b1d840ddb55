/** The doctor's Unix socket. test/reference/pod-access.ts uses it in pods. */
import assert from 'node:assert/strict'
import { chmodSync, existsSync, mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { test } from 'node:test'
import type { TestContext } from 'node:test'
import { ok } from '../../src/doctor/finding.ts'
import { askOwnBroker, doctorSocketPath, serveDoctor } from '../../src/doctor/socket.ts'

const examination = { findings: [ok('store.latency', 'store', 'é'.repeat(500_000))], brokers: [] }
const examine = async () => examination

function newPath(t: TestContext): string {
  const parent = mkdtempSync(join(tmpdir(), 'bayou-'))
  t.after(() => rmSync(parent, { recursive: true }))
  return doctorSocketPath(9644, parent)!
}

test('a broker replaces what a dead one has left, answers in full, and removes its socket', async t => {
  const path = newPath(t)
  assert.equal(await askOwnBroker(path), null)
  mkdirSync(dirname(path), { mode: 0o700 })
  writeFileSync(path, '')
  const close = await serveDoctor(path, examine)
  assert.deepEqual(await Promise.all([askOwnBroker(path), askOwnBroker(path)]), [examination, examination])
  close()
  assert.deepEqual([existsSync(path), await askOwnBroker(path)], [false, null])
})

test('a failure of the checks is an error, and the next client gets a new run', async t => {
  const path = newPath(t)
  let runs = 0
  t.after(await serveDoctor(path, () => (runs++ === 0 ? Promise.reject(new Error('recovering')) : examine())))
  const message = 'The broker cannot run its checks: recovering.'
  assert.partialDeepStrictEqual(await askOwnBroker(path), { findings: [{ severity: 'error', message }] })
  assert.deepEqual(await askOwnBroker(path), examination)
})

test('neither side uses a link, a folder that others can enter, or a path that would be truncated', async t => {
  const [path, linked] = [newPath(t), newPath(t)]
  const assertUnused = async (unsafe: string): Promise<void> => {
    assert.equal(await askOwnBroker(unsafe), null)
    await assert.rejects(serveDoctor(unsafe, examine), /must be a directory that only this user can access/)
  }
  t.after(await serveDoctor(path, examine))
  symlinkSync(dirname(path), dirname(linked))
  await assertUnused(linked)
  chmodSync(dirname(path), 0o710)
  await assertUnused(path)
  assert.equal(doctorSocketPath(9644, `/${'a'.repeat(90)}`), null)
})
