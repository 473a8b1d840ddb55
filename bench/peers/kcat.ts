/** kcat (librdkafka) as a consumer, with its defaults. */
import { runToEnd } from './processes.ts'

const consumeMsMax = 180_000

/** Reads the first `records` records of a topic without printing them. Returns the seconds that this took. */
export async function kcatConsume(address: string, topic: string, records: number): Promise<number> {
  const startedAt = performance.now()
  await runToEnd('kcat', ['-C', '-q', '-b', address, '-t', topic, '-o', 'beginning', '-c', String(records), '-f', ''], {
    timeoutMs: consumeMsMax,
  })
  return (performance.now() - startedAt) / 1000
}
