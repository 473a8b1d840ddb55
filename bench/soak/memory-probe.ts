/** Loaded into the broker of a soak. At SIGUSR2 it collects the garbage of the main thread, and logs the memory that is left. */
import { Session } from 'node:inspector/promises'
import { isMainThread } from 'node:worker_threads'

async function logLiveMemory(): Promise<void> {
  const session = new Session()
  session.connect()
  await session.post('HeapProfiler.collectGarbage')
  session.disconnect()
  console.log(JSON.stringify({ msg: 'live memory', ...process.memoryUsage() }))
}

if (isMainThread) process.on('SIGUSR2', () => void logLiveMemory())
