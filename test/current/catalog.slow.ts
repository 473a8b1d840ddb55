/** The namespace `current` of the catalog, which has the current-state tables. */
import assert from 'node:assert/strict'
import { after, test } from 'node:test'
import type { TableMetadata } from '../../storage/iceberg/metadata.ts'
import { filesOf } from '../iceberg/support.ts'
import { TestCluster } from '../support/cluster.ts'
import { commitColumns, compacted } from './support.ts'

const cluster = await TestCluster.start(2, { flags: { '--http': '127.0.0.1:0' } })
const { brokers, store } = cluster
after(() => cluster.stop())
const httpOf = (id: number): string => `http://127.0.0.1:${brokers[id]!.addresses.http!.port}`

async function ask(path: string, id = 1) {
  const response = await fetch(`${httpOf(id)}/iceberg/v1/namespaces/${path}`)
  const body = (await response.json()) as { metadata: TableMetadata; error: { message: string }; identifiers: { name: string }[] }
  return { status: response.status, ...body }
}

async function load(name: string, id = 1): Promise<TableMetadata> {
  const { status, metadata, error } = await ask(`current/tables/${name}`, id)
  assert.equal(status, 200, error?.message)
  return metadata
}

test('a current-state table is served through a change of its columns', async () => {
  await cluster.createTopic('kept', brokers[0]!, 1, { 'bayou.current.table': 'true' })
  assert.equal((await ask('current/tables/kept')).status, 503)
  for (const [version, names] of [['id'], ['id', 'offset']].entries()) {
    await commitColumns(store, 'current/kept', version, names)
    const metadata = await load('kept')
    assert.deepEqual(
      metadata.schemas.at(-1)!.fields.map(({ name }) => name),
      names,
    )
    const files = (await filesOf(store, metadata)).map(({ content, file_path: url }) => [content, url.slice(url.indexOf('current/'))])
    assert.deepEqual(
      files.toSorted((a, b) => String(a).localeCompare(String(b))),
      names.map((_, at) => [0, `current/kept/${at}.parquet`]),
    )
  }
  const { current } = (await (await fetch(`${httpOf(1)}/api/v1/topics/kept/table`)).json()) as { current: object }
  assert.partialDeepStrictEqual(current, { version: 1, rows: 6 })
})

test('a topic without a current-state table is not listed, and its refusal names the config', async () => {
  await cluster.createTopic('compacted', brokers[0]!, 1, compacted)
  assert.deepEqual(
    (await ask('current/tables')).identifiers.map(({ name }) => name),
    ['kept'],
  )
  for (const path of ['current/tables/compacted', 'current/tables/compacted/credentials']) {
    const { status, error } = await ask(path)
    assert.equal(status, 400)
    assert.match(error.message, /set bayou\.current\.table=true/)
  }
})
