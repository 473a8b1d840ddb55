/** The text of the setting topic.declarations, and which changes of configs lose data. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { effectiveTopicConfig, topicConfigDefinition } from '../../src/topics/topic-configs.ts'
import { DECLARATIONS_MAX, topicDeclarations } from '../../src/topics/topic-declarations.ts'
import { ConfigError } from '../../src/config/load.ts'
import { defaultConfig } from '../../src/config/settings.ts'
import { retentionRuleOf, lossBetween } from '../../storage/retention-rule.ts'
import { fc } from '../support/fast-check.ts'

const config = defaultConfig()
const declared = (text: string) => topicDeclarations({ ...config, 'topic.declarations': text })

test('a declaration has a name, and may have partitions and configs', () => {
  const text = ' orders partitions=12 cleanup.policy="compact, delete";;\r\n007\tallow.data.loss=TRUE bayou.value.format=Auto bayou.rack=\n'
  assert.deepEqual(declared(text), [
    { name: 'orders', partitions: 12, configs: { 'cleanup.policy': 'compact,delete' }, allowsDataLoss: false },
    { name: '007', partitions: null, configs: { 'bayou.value.format': 'auto', 'bayou.rack': '' }, allowsDataLoss: true },
  ])
  assert.deepEqual(declared(''), [])
})

const tricky = fc.string({ unit: fc.constantFrom('a', ' ', ';', '\n', '\r', '"', '\\', '=', 'é', '\u2028', ' partitions=2') })

test('a value in quotes stays as it is', async () => {
  const property = fc.property(tricky, text => {
    const [first, ...others] = declared(`a bayou.rack=${JSON.stringify(`<${text}>`)}; b`)
    assert.deepEqual([first!.configs, first!.partitions, others.length], [{ 'bayou.rack': `<${text}>` }, null, 1])
  })
  await fc.assert(property, { numRuns: 500 })
})

test('any text is read or refused', async () => {
  const property = fc.property(tricky, text => {
    try {
      assert.ok(declared(`a bayou.rack=${text}`).length > 0)
    } catch (error) {
      assert.ok(error instanceof ConfigError, String(error))
    }
  })
  await fc.assert(property, { numRuns: 500 })
})

test('a wrong declaration is named with its problem', () => {
  for (const [text, problem] of [
    ['a retension.ms=1', /topic\.declarations has "a retension\.ms=1": Unknown topic config name: retension\.ms/],
    ['a retention.ms=6.048e+08', /Invalid value 6\.048e\+08 for configuration retention\.ms/],
    ['a cleanup.policy=compact, delete', /needs double quotes/],
    ['a bayou.rack="open\nb', /needs double quotes/],
    ['a partitions=0', /partitions must be a number from 1 to 10000/],
    ['a partitions=1 partitions=2', /partitions is set more than once/],
    ['a allow.data.loss=yes', /true or false/],
    ['a.*', /Topic name is invalid/],
    ['__consumer_offsets', /an internal topic cannot be declared/],
    ['a; a', /the topic a twice/],
    ['a.b; a_b', /a\.b and a_b, whose names collide/],
    ['a;'.repeat(DECLARATIONS_MAX), /10001 topics; the limit is 10000/],
  ] as const)
    assert.throws(() => declared(`fine\n${text}`), problem)
})

test('a change loses data if the topic keeps less afterwards', () => {
  const retentionRule = (pairs: string) =>
    retentionRuleOf(name => effectiveTopicConfig(topicConfigDefinition(name)!, declared(`a ${pairs}`)[0]!.configs, config))
  for (const [more, less, loss] of [
    ['', 'retention.ms=1000', /retention\.ms/],
    ['retention.ms=1001', 'retention.ms=1000', /retention\.ms/],
    ['', 'retention.bytes=1000000', /retention\.bytes/],
    ['cleanup.policy=compact retention.ms=9', 'cleanup.policy=compact,delete retention.ms=9', /retention\.ms/],
    ['', 'cleanup.policy=compact,delete', /compaction/],
    ['cleanup.policy=compact min.compaction.lag.ms=9', 'cleanup.policy=compact', /min\.compaction\.lag\.ms/],
    ['cleanup.policy=compact', 'cleanup.policy=compact delete.retention.ms=9', /tombstones/],
    ['bayou.table.retention.ms=-1', 'bayou.table.retention.ms=9', /bayou\.table\.retention\.ms/],
    ['bayou.table.retention.ms=9', '', /bayou\.table\.retention\.ms/],
    ['bayou.current.table=true', '', /current-state table/],
  ] as const) {
    assert.match(lossBetween(retentionRule(more), retentionRule(less)) ?? '', loss)
    assert.equal(lossBetween(retentionRule(less), retentionRule(more)), null, more)
  }
})
