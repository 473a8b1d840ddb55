/** Files within the limit on size whose structure made the YAML library take up to a minute. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { stringify } from 'yaml'
import { loadConfig } from '../../src/config/load.ts'
import { parseDeclarations } from '../../src/declarations/parse.ts'

const { config } = loadConfig({ flags: {}, environment: {} })
const lines = (count: number, lineOf: (i: number) => string): string => Array.from({ length: count }, (_, i) => lineOf(i)).join('\n')

function parsed(text: string) {
  const before = process.threadCpuUsage()
  const read = parseDeclarations(text, config)
  return { read, cost: process.threadCpuUsage(before).user }
}

test('a file is refused at about the cost of the largest valid one', () => {
  const topics = Array.from({ length: 10_000 }, (_, i) => ({ name: `t${i}`, partitions: 3, configs: { 'retention.ms': -1 } }))
  const valid = parsed(stringify({ topics }))
  assert.equal(valid.read.topics.length, topics.length)
  for (const [what, text] of Object.entries({
    // The costliest file follows the valid one, since the speed of a machine changes within seconds.
    chain: `a0: &a0 { k0: 1 }\n${lines(30_000, i => `a${i + 1}: &a${i + 1} { <<: *a${i}, k${i + 1}: 1 }`)}`,
    keys: lines(30_000, i => `k${i}: 1`),
    levels: '['.repeat(2_000_000),
    errors: ']'.repeat(2_000_000),
    pairs: `%YAML 1.1\n---\ntopics: !!omap\n${lines(30_000, i => `- k${i}:`)}`,
    aliases: `a: &a 1\nb:\n${lines(50_000, () => '- *a')}`,
    merges: `a0: &a0 { x: 1 }\n${lines(9, i => `a${i + 1}: &a${i + 1} { <<: [${`*a${i},`.repeat(6)}] }`)}`,
  })) {
    const { read, cost } = parsed(text)
    assert.ok('problem' in read, what)
    assert.ok(cost < 4 * valid.cost, `${what}: ${cost} µs of CPU time, and ${valid.cost} for the valid file`)
  }
})

test('the expansion stops at the limit on length, and does not reach a later mistake', () => {
  const base = `base: &base\n${lines(1000, i => `  k${i}: v`)}`
  for (const rest of [lines(1000, i => `t${i}: { <<: *base }`), `list:\n${lines(1000, () => '- { <<: *base }')}\n- { <<: 1 }`]) {
    assert.match(parsed(`${base}\n${rest}\nbase: again`).read.problem, /16 MiB/)
  }
})
