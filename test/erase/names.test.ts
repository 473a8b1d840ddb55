/** An erasure drops the columns inside objects that only its rows had. */
import assert from 'node:assert/strict'
import { typingOf } from '../../storage/delta/typing.ts'
import { StorageEngine } from '../../storage/engine/engine.ts'
import type { TopicLogConfig } from '../../storage/partition/types.ts'
import { auto, runSchemaJobsInline } from '../auto/scene.ts'
import type { SimEnv } from '../simulation/sim-env.ts'
import { objectsWith } from './search.ts'
import { Site } from './site.ts'
import { send, simulated, tableAt } from './support.ts'

runSchemaJobsInline()

/** Flushes each value by itself, erases the first, and returns the table's metadata. */
async function afterErasure(env: SimEnv, values: readonly string[], config: Partial<TopicLogConfig> = {}) {
  const site = await new Site(env).start({
    start: deps => {
      const configOf: typeof deps.configOf = topic => ({
        ...deps.configOf(topic),
        values: auto,
        ...config,
      })
      return StorageEngine.start({ ...deps, configOf }, { host: 'test' })
    },
  })
  const id = await site.broker.createTopic('scores')
  for (const [at, value] of values.entries()) await send(site.broker, id, [`k${at}`, value]).then(() => site.broker.flushed(id))
  await site.receipt(await site.erase('scores', 'k0'))
  assert.equal(await site.records('scores'), values.flatMap((value, at) => (at === 0 ? [] : `k${at}:${value}`)).join(' '))
  return { site, metadata: (await tableAt(env, site.store, 'topics/scores')).metadata }
}

for (const values of [
  ['{"points":{"redfox":5}}', '{"points":{"bluejay":7}}', '{"points":{}}'],
  ['{"n":1,"points":{"redfox":{"won":[1]}}}', '{"n":2}'],
  ['{"games":[{"redfox":5},{"redfox":"left"}]}', '{"games":[{"bluejay":7},{}]}'],
])
  simulated(`no object has the name after ${values[0]} is erased`, async env => {
    const { site } = await afterErasure(env, values)
    assert.deepEqual(await objectsWith(site.store, 'redfox'), [])
  })

for (const values of [
  ['{"points":{"redfox":5}}', '{"points":{"redfox":6}}', '{"points":{"bluejay":7}}'],
  ['{"games":[{"redfox":5}]}', '{"games":[{"bluejay":7},{"redfox":1}]}'],
  ['{"n":1,"redfox":[5]}', '{"n":2}'],
  ['{"op":"d","source":{"db":"a"},"before":{"redfox":5}}', '{"op":"c","source":{"db":"a"},"after":{"id":5}}'],
])
  simulated(`the columns stay if ${values[1]} remains`, async env => {
    const { metadata } = await afterErasure(env, values)
    assert.deepEqual([metadata.schemaString.includes('redfox'), typingOf(metadata)!.epoch], [true, 0])
  })

simulated('a table that is too large for a swap keeps the name, and is not left waiting for one', async env => {
  const { metadata } = await afterErasure(env, ['{"points":{"redfox":5}}', '{"points":{"bluejay":7}}'], { backfillBytesMax: 1 })
  const { swap, problem } = typingOf(metadata)!
  assert.deepEqual([metadata.schemaString.includes('redfox'), swap, problem], [true, undefined, undefined])
})

for (const [title, config] of Object.entries({
  'are fixed': { values: { ...auto, hasFixedColumns: true } },
  'decide which messages are valid': { validation: 'columns' as const },
}))
  simulated(`columns that ${title} stay, since no message could add them again`, async env => {
    const { metadata } = await afterErasure(env, ['{"address":{"city":"a","floor":2}}', '{"address":{"city":"b"}}'], config)
    assert.deepEqual([metadata.schemaString.includes('floor'), typingOf(metadata)!.epoch], [true, 0])
  })
