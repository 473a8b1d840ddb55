/** Addresses of GCS and Azure wherever those of S3 are understood. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { readerSnippets } from '../../console/table/reader-snippets.ts'
import { engineOptions } from '../../src/broker.ts'
import { loadConfig } from '../../src/config/load.ts'
import { tableAddress } from '../../storage/attached/table-address.ts'

for (const scheme of ['gs', 'az']) {
  const store = `${scheme}://lake/bayou`

  test(`${scheme}: tables in the store can be attached, and others only where that is allowed`, () => {
    assert.deepEqual(tableAddress(`${store}/t`, store, [], []), { kind: 'own', location: 't' })
    assert.deepEqual(tableAddress(`${scheme}://lake/a/t`, store, [], [], true), {
      kind: 'other',
      store: `${scheme}://lake`,
      location: 'a/t',
    })
    for (const address of [
      's3://lake/a/t',
      `${scheme}://lake/a/t`,
      `${store}-other/t`,
      `${scheme}://other/t`,
      `${scheme}://lake`,
      `${scheme}://lake/../other/t`,
    ])
      assert.equal(tableAddress(address, store, [], []).kind, 'refused', address)
    assert.equal(tableAddress(`${scheme}://other/t`, '/data', [`${scheme}://other`], []).kind, 'other')
  })

  test(`${scheme}: the engine treats it as it treats S3`, () => {
    const optionsOn = (url: string) => engineOptions(loadConfig({ flags: { '--store': url }, environment: {} }).config)
    assert.deepEqual(optionsOn(store), optionsOn('s3://lake'))
    assert.deepEqual([optionsOn(store).lane.resendShare, optionsOn('/data').lane.resendShare], [0.08, 0])
  })
}

test('readers are told the account of a table on Azure', () => {
  const [duckDb, polars, spark] = readerSnippets({ location: 'az://lake/topics/t', endpoint: 'https://acme.blob.core.windows.net' })
  assert.match(duckDb!.code, /TYPE azure.*ACCOUNT_NAME 'acme'/)
  assert.match(polars!.code, /"account_name": "acme"/)
  assert.ok(spark!.code.includes('"abfss://lake@acme.dfs.core.windows.net/topics/t"'))
})
