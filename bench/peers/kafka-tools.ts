/** Runs Apache Kafka's own kafka-producer-perf-test, and parses the figures that it prints. */
import type { Numbers } from '../stats.ts'
import { runToEnd } from './processes.ts'

const toolMsMax = 180_000
const java = ['-Xmx512m', '-Dorg.slf4j.simpleLogger.defaultLogLevel=warn']

export async function runProducerPerformance(classPath: string, flags: Readonly<Record<string, string | number>>): Promise<Numbers> {
  const args = Object.entries(flags).flatMap(([name, value]) => [`--${name}`, String(value)])
  const program = [...java, '-cp', classPath, 'org.apache.kafka.tools.ProducerPerformance']
  return parseProducerPerformance(await runToEnd('java', [...program, ...args], { timeoutMs: toolMsMax }))
}

/** Parses the last line of kafka-producer-perf-test. Throws if there is none. */
export function parseProducerPerformance(output: string): Numbers {
  const line =
    output
      .trim()
      .split('\n')
      .findLast(one => one.includes('99.9th')) ?? ''
  const match =
    /([\d.]+) records\/sec.*?\(([\d.]+) MB\/sec\).*?([\d.]+) ms avg latency.*?([\d.]+) ms max latency, (\d+) ms 50th, (\d+) ms 95th, (\d+) ms 99th/.exec(
      line,
    )
  if (match === null) throw new Error(`ProducerPerformance said: ${output.slice(-500)}`)
  const [recordsPerSecond, mebibytesPerSecond, meanMs, maxMs, p50Ms, , p99Ms] = match.slice(1).map(Number) as [
    number,
    number,
    number,
    number,
    number,
    number,
    number,
  ]
  return { recordsPerSecond, megabytesPerSecond: mebibytesPerSecond * 1.048_576, meanMs, maxMs, p50Ms, p99Ms }
}
