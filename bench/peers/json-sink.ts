/** What a user of Kafka runs to get a table of JSON messages: kcat, Arrow's JSON reader and delta-rs, in one pipeline. */
import { fileURLToPath } from 'node:url'
import { eventually } from '../../test/support/broker.ts'
import { startProcess } from './processes.ts'

const script = fileURLToPath(new URL('json_sink.py', import.meta.url))
const waitMsMax = 180_000

export interface SinkOptions {
  readonly python: string
  /** For the store of the table. */
  readonly env: Readonly<Record<string, string>>
  readonly address: string
  readonly topic: string
  readonly records: number
  readonly table: string
}

/** Starts the sink, and then `produce`. Returns the seconds from that call until the table has all records. */
export async function secondsUntilSunk(options: SinkOptions, produce: () => Promise<void>): Promise<number> {
  const { python, env, address, topic, records, table } = options
  const sink = startProcess(python, ['-B', script, address, topic, String(records), table], env)
  const printed = async (line: RegExp): Promise<string> => {
    await eventually('the sink', () => line.test(sink.output()) || sink.child.stdout!.closed, waitMsMax)
    const found = line.exec(sink.output())
    if (found === null) throw new Error(`the sink has failed:\n${sink.output()}`)
    return found[0]
  }
  try {
    await printed(/^ready$/m)
    const startedMs = Date.now()
    await produce()
    return (Number(await printed(/^[\d.]+\n/m)) - startedMs) / 1000
  } finally {
    await sink.stop()
  }
}
