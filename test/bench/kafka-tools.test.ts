/** Reads the output of Apache Kafka's performance tools (4.3). */
import assert from 'node:assert/strict'
import { it } from 'node:test'
import { parseProducerPerformance } from '../../bench/peers/kafka-tools.ts'

it('reads the last line of ProducerPerformance, which is about the whole', () => {
  const output = [
    '73621 records sent, 14724.2 records/sec (1.40 MB/sec), 1200.0 ms avg latency, 1500.0 ms max latency.',
    '1000000 records sent, 250000.5 records/sec (23.84 MB/sec), 12.30 ms avg latency, 99.00 ms max latency, 10 ms 50th, 30 ms 95th, 45 ms 99th, 80 ms 99.9th.',
  ].join('\n')
  const { megabytesPerSecond, ...numbers } = parseProducerPerformance(output)
  assert.deepEqual(numbers, { recordsPerSecond: 250_000.5, meanMs: 12.3, maxMs: 99, p50Ms: 10, p99Ms: 45 })
  assert.ok(Math.abs((megabytesPerSecond ?? 0) - 25) < 0.01, 'MB of the tool are MiB')
  assert.throws(() => parseProducerPerformance('org.apache.kafka.common.errors.TimeoutException'), /TimeoutException/)
})
