/** Configs of new topics by a pattern of their names. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { describeTopicConfigs } from '../../src/topics/describe-configs.ts'
import { topicRules, withDefaults } from '../../src/topics/topic-defaults.ts'
import { loadConfig } from '../../src/config/load.ts'
import { nameMatcher } from '../../src/config/name-patterns.ts'
import { defaultConfig } from '../../src/config/settings.ts'
import { explain } from '../../src/start/start-error.ts'
import { createTopic } from '../api/support.ts'
import { TestCluster } from '../support/cluster.ts'
import { fc } from '../support/fast-check.ts'

const rulesOf = (text: string) => topicRules(defaultConfig({ 'topic.defaults': text }))
const configsOf = (text: string, name: string, asked: Record<string, string> = {}) =>
  Object.fromEntries(withDefaults(rulesOf(text), name, new Map(Object.entries(asked))))

test('a pattern means what its regular expression does', async () => {
  const text = (...units: string[]) => fc.string({ unit: fc.constantFrom(...units), minLength: 1, maxLength: 6 })
  const property = fc.property(text('a', 'b', '.', '*'), text('a', 'b', '.'), (pattern, name) => {
    const expected = new RegExp(`^${pattern.replaceAll('.', '\\.').replaceAll('*', '.*')}$`).test(name)
    assert.equal(nameMatcher(pattern)(name), expected)
    assert.equal(nameMatcher(`!${pattern}`)(name), !expected)
  })
  await fc.assert(property, { numRuns: 2000 })
  assert.deepEqual(['a.1', 'a.t.1', 'a.t.keep', 'b'].filter(nameMatcher('a.*, !a.t.*,*.keep')), ['a.1', 'a.t.keep'])
})

test('later rules win over earlier ones, and the client over all', () => {
  const rules = '* retention.ms=1 cleanup.policy=compact, delete;\r\n shop.* retention.ms=2 segment.ms=5\n'
  assert.deepEqual(configsOf(rules, 'other'), { 'retention.ms': '1', 'cleanup.policy': 'compact, delete' })
  assert.deepEqual(configsOf(rules, 'shop.a', { 'cleanup.policy': 'delete' }), {
    'retention.ms': '2',
    'segment.ms': '5',
    'cleanup.policy': 'delete',
  })
  assert.deepEqual(configsOf(rules, '__consumer_offsets'), {})
  assert.deepEqual(configsOf(rules, 'shop.b', { 'bayou.attach.table': '/t' }), { 'bayou.attach.table': '/t' })
})

test('the file takes a rule on each line', () => {
  const readFile = () => 'topic.defaults: |\n  a.* retention.ms=1\n  *.b retention.ms=2\n'
  const { config } = loadConfig({ flags: { '--config': 'bayou.yaml' }, environment: {}, readFile })
  assert.equal(topicRules(config).length, 2)
})

test('a wrong rule is named with its problem', () => {
  for (const [rule, problem] of [
    ['shop.*', /expected a topic name pattern followed by configs/],
    ['retention.ms=1', /expected a topic name pattern/],
    ['shop\\..+ retention.ms=1', /expected a topic name pattern/],
    ['shop.* retension.ms=1', /rule "shop\.\* retension\.ms=1": Unknown topic config name: retension\.ms/],
    ['shop.* bayou.value.format=avro', /Invalid value avro for configuration bayou\.value\.format/],
    ['shop.* bayou.attach.table=/t', /bayou\.attach\.table cannot be a default/],
  ] as const)
    assert.throws(() => rulesOf(`a retention.ms=1;${rule}`), problem)
})

test('created and used topics keep the configs, also on brokers with other rules', async t => {
  const cluster = await TestCluster.start(1, { flags: { '--topic-defaults': 'shop.* bayou.value.format=auto retention.ms=-1' } })
  t.after(() => cluster.stop())
  const broker = cluster.brokers[0]!
  const other = await cluster.add(1, { '--topic-defaults': '* retention.ms=7' })
  await createTopic(await broker.connect(), { name: 'shop.asked', configs: { 'retention.ms': '5' } })
  for (const name of ['shop.used', 'plain']) await broker.services.topics.autoCreate(name)
  await cluster.sync()
  const { topics, config, configOrigins } = other.services
  const own = (topic: string) =>
    describeTopicConfigs(topics.byName(topic)!, config, configOrigins)
      .filter(({ source }) => source === 1)
      .map(({ name, value }) => `${name}=${value}`)
      .sort()
  assert.deepEqual(own('shop.asked'), ['bayou.value.format=auto', 'retention.ms=5'])
  assert.deepEqual(own('shop.used'), ['bayou.value.format=auto', 'retention.ms=-1'])
  assert.deepEqual(own('plain'), [])

  const { version } = broker.journal.state
  const error = await cluster.add(0, { '--topic-defaults': 'shop.* a=b' }).catch((thrown: unknown) => thrown)
  assert.match(explain(error, config, String) ?? '', /^topic\.defaults has the rule/)
  await cluster.sync()
  assert.ok(broker.journal.state.incarnations.keys().every(incarnation => incarnation <= version))
})
