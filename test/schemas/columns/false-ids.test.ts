/** Bytes that only look like a schema id stay bytes, and a schema is known by its subjects, whatever its id is. */
import assert from 'node:assert/strict'
import { createHash } from 'node:crypto'
import { test } from 'node:test'
import { urlOf } from '../../admin/support.ts'
import { apiOf, clusterOf, create, derivedValues, send } from '../../derive/support.ts'
import { withId } from '../messages.ts'
import { RestClient, record } from '../support.ts'

const auto = { 'bayou.value.format': 'auto' }
const ints = (...names: string[]) => names.map(name => ({ name, type: 'int' }))

test('schema ids', async t => {
  const broker = (await clusterOf(t, 1)).brokers[0]!
  const [api, registry] = [apiOf(broker), new RestClient(urlOf(broker))]
  const rows = async (sql: string) => (await api.call('POST /sql', { sql })).rows
  const columnsOf = async (topic: string) => (await rows(`DESCRIBE ${topic}`)).map(([name]) => name)
  const { id } = await registry.register('patients-value', record('Patient', ...ints('age', 'ward', 'bed')))
  const [small, large] = [withId(id, Buffer.from([2, 4, 6])), withId(id, Buffer.from([0x80, 1, 4, 6]))]

  await t.test('counters and ciphertext get no columns and no flaw', async () => {
    const counters = Array.from({ length: 200 }, (_, n) => withId(id, Buffer.from([2, 4, n])))
    const ciphertext = Array.from({ length: 200 }, (_, n) =>
      createHash('sha256')
        .update(`${n}`)
        .digest()
        .fill(n % 2, 0, 1),
    )
    for (const [topic, values] of Object.entries({ counters, ciphertext })) {
      await create(api, topic, values, auto)
      assert.equal((await columnsOf(topic)).at(-1), 'headers')
      assert.deepEqual(await api.call('POST /sql', { sql: `SELECT count(value) FROM ${topic}` }).then(one => [one.rows, one.warnings]), [
        [[200]],
        [],
      ])
    }
  })

  await t.test('the same bytes are a message in the topic of the subject, and beside other messages', async () => {
    await create(api, 'patients', [small], auto)
    assert.deepEqual(await rows('SELECT age FROM patients'), [[1]])
    await create(api, 'retries', [small, large], auto)
    assert.deepEqual(await rows('SELECT age FROM retries'), [[1], [64]])
    await create(api, 'late', [small], auto)
    await columnsOf('late')
    await send(api, 'late', [large])
    assert.deepEqual(await rows('SELECT age FROM late ORDER BY age'), [[1], [64]])
  })

  await t.test('a later version with a lower id gets no default for a field that it has removed', async () => {
    const [before, after] = [record('Stay', ...ints('bed'), { name: 'nights', type: 'int', default: 1 }), record('Stay', ...ints('bed'))]
    const later = await registry.register('drafts-value', after)
    const first = await registry.register('stays-value', before)
    await create(api, 'stays', [withId(first.id, Buffer.from([2, 6]))], auto)
    await api.call('POST /derived-topics', { name: 'nights', sql: 'SELECT bed, nights FROM stays' })
    await registry.register('stays-value', after)
    await send(api, 'stays', [withId(later.id, Buffer.from([4]))])
    assert.deepEqual(await derivedValues(broker, 'nights'), ['{"bed":1,"nights":3}', '{"bed":2,"nights":null}'])
  })
})
