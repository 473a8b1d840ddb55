/** A request to the catalog without a client library. */
import assert from 'node:assert/strict'
import type { TableMetadata } from '../../../storage/iceberg/metadata.ts'

/** Loads the table of a topic from the catalog on an HTTP port. */
export async function loadMetadata(http: string, topic: string): Promise<TableMetadata> {
  const answer = await fetch(`${http}/iceberg/v1/namespaces/topics/tables/${topic}`)
  const text = await answer.text()
  assert.equal(answer.status, 200, text)
  return (JSON.parse(text) as { metadata: TableMetadata }).metadata
}
