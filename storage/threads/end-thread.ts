/**
 * Ends worker threads between two of their tasks. If `Worker.terminate` interrupts a thread while it sets up a codec of `node:zlib`, Node
 * aborts the whole process ("close before init"). So does V8 if the thread is still evaluating its modules.
 */
import type { MessagePort, Worker } from 'node:worker_threads'
import { isLoading, markLoaded } from './start-thread.ts'

const END = 'end'
/** A thread that has not ended after this time is terminated anyway. The time in which it loads does not count. */
const GRACE_MS = 2000

/** Resolves when the thread has ended. Its program must receive its messages with `receive`. */
export async function endThread(worker: Worker): Promise<void> {
  if (worker.threadId === -1) return
  const ended = new Promise(resolve => worker.once('exit', resolve))
  let wasLoading = isLoading(worker)
  const timer = setInterval(() => {
    if (!wasLoading) void worker.terminate()
    wasLoading = isLoading(worker)
  }, GRACE_MS)
  worker.postMessage(END, [])
  await ended
  clearInterval(timer)
}

/** In a thread: calls `handle` with each message, until `endThread` is called. */
export function receive(port: MessagePort, handle: (message: never) => void): void {
  port.once('message', markLoaded)
  port.on('message', (message: unknown) => (message === END ? process.exit() : handle(message as never)))
}
