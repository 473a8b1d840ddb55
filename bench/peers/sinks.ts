/** What a user of Kafka runs to get a table: kcat, Arrow and delta-rs, in one pipeline. */
import { fileURLToPath } from 'node:url'
import { eventually } from '../../test/support/broker.ts'
import { startProcess } from './processes.ts'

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

/** Starts the sink for JSON messages, and then `produce`. Returns the seconds from that call until the table has all records. */
export async function secondsUntilSunk(options: SinkOptions, produce: () => Promise<void>): Promise<number> {
  const { python, env, address, topic, records, table } = options
  return await secondsOfSink(python, 'json_sink.py', [address, topic, String(records), table], env, produce)
}

/** The same for any script of this folder that prints `ready`, and then the time of its end. */
export async function secondsOfSink(
  python: string,
  script: string,
  args: readonly string[],
  env: SinkOptions['env'],
  produce: () => Promise<void>,
): Promise<number> {
  const sink = startProcess(python, ['-B', fileURLToPath(new URL(script, import.meta.url)), ...args], env)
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
