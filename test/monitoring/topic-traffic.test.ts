import assert from 'node:assert/strict'
import { test } from 'node:test'
import { seriesOf, sumOf } from '../../src/http/api/broker/counters.ts'
import { Metrics } from '../../src/metrics/metrics.ts'

test('a busy topic takes the label of the quietest, a similar one does not, and the total stays right', async () => {
  const early = Array.from({ length: 200 }, (_, i) => [`early-${i}`, i === 7 ? 90 : 100] as const)
  const rates = new Map<string, number>([...early, ['similar', 150], ['busy', 5000]])
  const byName = new Map(rates.keys().map(name => [name, name]))
  const metrics = new Metrics({ process: false })
  let [nowMs, total] = [0, 0]
  metrics.topics.follow({ state: { topicIdsByName: byName, topics: byName }, watch() {} } as never, { monotonic: () => nowMs })
  for (let minute = 0; minute < 5; minute++) {
    for (const [topic, bytes] of rates) {
      metrics.produced(topic, bytes, 1)
      total += bytes
    }
    nowMs += 60_000
    assert.equal(await sumOf(metrics.registry, 'bayou_produced_bytes_total'), total)
  }
  const series = await seriesOf(metrics.registry, 'bayou_produced_bytes_total')
  assert.equal(series.length, 201)
  assert.deepEqual(
    ['busy', 'similar', 'early-7', 'early-8', '(other)'].map(topic => series.find(({ labels }) => labels['topic'] === topic)?.value),
    [4 * 5000, undefined, undefined, 500, 5000 + 5 * 150 + 4 * 90],
  )
})
