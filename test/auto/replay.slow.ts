/** Consumers get varied messages byte for byte after merges, swaps, new names and kills. `MESSAGES=1000000` sets their number. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { parseSchema } from '../../storage/delta/schema.ts'
import { seededRandom } from '../support/env.ts'
import { writtenBy } from '../support/json-writers.ts'
import { firstSeed } from '../support/seeds.ts'
import { Scene, auto } from './scene.ts'

const COUNT = Number(process.env['MESSAGES'] ?? 6000)
const [ROUNDS, BATCH] = [30, 2000]
const styles = Object.values(writtenBy)

/** The message with this number. Its fields get other types as `share` goes from 0 to 1. */
function messageAt(n: number): Buffer | null {
  const [random, share] = [seededRandom(firstSeed + n), n / COUNT]
  const pick = <T>(...all: T[]): T => all[Math.floor(random() * all.length)]!
  if (n > 0 && random() < 0.01)
    return pick(null, Buffer.of(), Buffer.of(0xff, n % 256), Buffer.from(`line ${n}`), Buffer.from(`{"id":${n}`))
  const day = `2026-03-${10 + (n % 19)}`
  const fields = [
    ['id', n],
    ['timestamp', `"${day}T10:00:00${pick('Z', '.5Z', '.123456789Z', '+02:00')}"`],
    ['value', share < 0.2 ? n : pick(`${n}`, `${n}.0`, `${n}.25`, '1e3', 'null')],
    ['seen', share < 0.4 ? `"${day}"` : `"${day}${pick(' ', 'T')}23:30:00"`],
    ['price', `"${n % 1000}.${10 + (n % 90)}"`],
    ['zip', share < 0.6 || random() < 0.8 ? n % 99_999 : `"0${1000 + (n % 9000)}"`],
    [pick('userId', 'userId', 'userid'), pick(n, n, n, '"n/a"')],
    ['tags', share < 0.1 ? '[]' : pick('[]', '["a"]', '["a", null,"é"]')],
    ['note', pick(...styles)],
    ...(share < 0.3 ? [] : [['key', `"k${n}"`]]),
  ].filter(() => n === 0 || random() < 0.9)
  const [colon, comma] = pick([':', ','], [':', ','], [': ', ', '])
  const ordered = random() < 0.05 ? fields.toReversed() : fields
  return Buffer.from(`{${ordered.map(([name, text]) => `"${name}"${colon}${text}`).join(comma)}}`)
}

test('varied messages are replayed byte for byte', t => {
  const values = { ...auto, hasNewLayout: true }
  const maxMessageBytes = 10_000_000
  const story = async (scene: Scene): Promise<void> => {
    for (let round = 1, sent = 0; round <= ROUNDS; round++) {
      for (const end = Math.ceil((COUNT * round) / ROUNDS); sent < end;)
        await scene.flush(...Array.from({ length: Math.min(BATCH, end - sent) }, () => messageAt(sent++)))
      if (round % 10 !== 0) continue
      // The broker is killed when it has written a part of the files for a swap.
      const writing = Promise.withResolvers<void>()
      scene.gate = (operation, key) => void (operation === 'put' && key.endsWith('.parquet') && writing.resolve())
      const fieldNames = ['key', 'headers', 'offset'].slice(0, round / 10)
      await scene.broker.journal.append(() => [
        {
          type: 'topic-configs-set',
          id: scene.id,
          configs: { settings: JSON.stringify({ maxMessageBytes, values: { ...values, fieldNames } }) },
        },
      ])
      scene.broker.engine.syncTopics()
      await writing.promise
      await scene.start()
      await scene.env.clock.sleep(120_000)
    }
    await scene.env.clock.sleep(180_000)
    const { metadata, fileCount, version } = scene.snapshot
    const types = new Map(parseSchema(metadata.schemaString)!.map(({ name, type }) => [name, type]))
    assert.deepEqual(
      ['value', 'seen', 'zip', 'key', 'recordOffset'].map(name => types.get(name)),
      ['double', 'timestamp_ntz', 'string', 'string', 'long'],
    )
    assert.ok(fileCount < ROUNDS / 2 + COUNT / 50_000 && scene.progress!.files === 0)
    t.diagnostic(`${COUNT} messages in ${fileCount} files at version ${version}`)
  }
  return Scene.run({ values, maxMessageBytes }, story, scene => (scene.merges = true))
})
