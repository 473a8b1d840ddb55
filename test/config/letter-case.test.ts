/** The words of settings and of Bayou's own topic configs may be in any letter case, and are kept in one. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { canonicalConfigs, topicConfigProblem, topicConfigs } from '../../src/topics/topic-configs.ts'
import { defaultConfig, settingNames, settingOf } from '../../src/config/settings.ts'
import { output } from '../cli/support.ts'
import { fc } from '../support/fast-check.ts'

const flips = fc.array(fc.boolean(), { minLength: 1 })
const recased = (text: string, flip: boolean[]) =>
  text.replaceAll(/[a-z]/gi, (letter, at: number) => (flip[at % flip.length]! ? letter.toUpperCase() : letter.toLowerCase()))

test('each word of each setting', async () => {
  const cases = settingNames.flatMap(name => {
    const { allowed, type } = settingOf(name)
    const listed = /^(?:one of|a list of) ((?:[\w.:,-]+, )*[\w.:,-]+)$/.exec(allowed)?.[1]?.split(', ')
    const alone = /^(auto) or |^host:port or (\w+)$/.exec(allowed)?.slice(1).filter(Boolean)
    const words = type === 'boolean' ? ['true', 'false'] : (listed ?? alone ?? [])
    // A list of paths or names takes any word.
    return (settingOf(name).schema.safeParse('other').success ? [] : words)
      .filter(word => settingOf(name).schema.safeParse(word).success)
      .map(word => ({ name, word }))
  })
  assert.ok(cases.length > 100)
  const property = fc.property(flips, flip => {
    for (const { name, word } of cases) {
      const { schema } = settingOf(name)
      assert.deepEqual(schema.safeParse(recased(word, flip)).data, schema.parse(word), `${name} = ${recased(word, flip)}`)
    }
  })
  await fc.assert(property, { numRuns: 10 })
  assert.equal(settingOf('listener.security.protocol.map').schema.parse('ssl:sasl_ssl, In:Plaintext'), 'ssl:SASL_SSL, In:PLAINTEXT')
})

test("each word of Bayou's topic configs, and none of Kafka's", async () => {
  const stored = (name: string, value: string) =>
    topicConfigProblem(new Map([[name, value]]), defaultConfig()) === null ? canonicalConfigs(new Map([[name, value]]))[name] : null
  const property = fc.property(flips, flip => {
    for (const { name, check } of topicConfigs.filter(one => one.name.startsWith('bayou.')))
      for (const word of /one of: (.*)/.exec(check('?') ?? '')?.[1]?.split(', ') ?? [])
        assert.equal(stored(name, recased(word, flip)), word)
  })
  await fc.assert(property, { numRuns: 10 })
  assert.equal(stored('bayou.value.format', ' AUTO '), 'auto')
  assert.equal(stored('bayou.attach.value', 'Column:Body'), 'column:Body')
  assert.equal(stored('bayou.attach.from', 'LATEST'), 'latest')
  assert.equal(stored('bayou.value.subject', 'Orders'), 'Orders')
  assert.deepEqual([stored('cleanup.policy', 'COMPACT'), stored('compression.type', 'ZSTD')], [null, null])
})

test('the choices of commands', async () => {
  assert.equal(await output({}, 'completion BASH'), await output({}, 'completion bash'))
})
