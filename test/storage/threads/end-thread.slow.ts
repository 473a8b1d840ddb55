/** When a thread may be terminated. */
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { test } from 'node:test'
import { endThread } from '../../../storage/threads/end-thread.ts'
import { startThread } from '../../../storage/threads/start-thread.ts'

function threadOf(code: string) {
  const imports = `const { parentPort } = await import('node:worker_threads')
    const { receive } = await import('${import.meta.resolve('../../../storage/threads/end-thread.ts')}')`
  return startThread(new URL(`data:text/javascript,${encodeURIComponent(`${imports}\n${code}`)}`))
}

test('a thread that loads slowly is not terminated, and ends by itself', async () => {
  const worker = threadOf('await new Promise(resolve => setTimeout(resolve, 5000)); receive(parentPort, () => {})')
  const [[code]] = await Promise.all([once(worker, 'exit'), endThread(worker)])
  assert.equal(code, 0)
})

test('a thread whose task never ends is terminated', async () => {
  const worker = threadOf('receive(parentPort, () => { for (;;); })')
  worker.postMessage('task', [])
  const [[code]] = await Promise.all([once(worker, 'exit'), endThread(worker)])
  assert.equal(code, 1)
})
