/** Every start that the manual gives a new user has one partition, as in Kafka, and typed columns. */
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { start } from '../../src/start/embedded.ts'
import { root } from '../support/source-scan.ts'
import { assertRestartSkipsNothing } from './restarted-consumer.ts'

const read = (path: string): string => readFileSync(join(root, path), 'utf8')
const guides = ['GETTING-STARTED', 'MINIO', 'STORES', 'KUBERNETES', 'KAFKAJS', 'EMBEDDING', 'PRODUCTION', 'CLUSTERS'].map(
  name => `docs/${name}.md`,
)
const START =
  /^(?:\w+=\S+ )*(?:npm start|bayou serve (?!--config)|bayou serve  |docker run|helm (?:install|template|upgrade --install)) ?.*|npm run minio -- --serve.*|\bstart\(.*/gm

test('the first pages leave the format and the number of partitions to their defaults', () => {
  const starts = ['README.md', ...guides].flatMap(page => read(page).replaceAll('\\\n', '').match(START) ?? assert.fail(page))
  for (const text of [...starts, read('compose.yaml')]) assert.doesNotMatch(text, /num.partitions|table.value.format/i)
})

test('the embedded broker of the manual gives a restarted consumer all records', async () => {
  assert.match(read('docs/KAFKAJS.md'), /await start\(\)/)
  await using broker = await start()
  await assertRestartSkipsNothing(broker.address)
})
