import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { TestContext } from 'node:test'

export const secured = {
  '--authorizer-class-name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
  '--super-users': 'User:root',
  '--http-auth': 'basic',
  '--num-partitions': '1',
}

export function newFolder(t: TestContext): string {
  const folder = mkdtempSync(join(tmpdir(), 'bayou-declarations-'))
  t.after(() => rmSync(folder, { recursive: true }))
  return folder
}

export function avro(...names: readonly string[]): string {
  return JSON.stringify({ type: 'record', name: 'Order', fields: names.map(name => ({ name, type: 'string' })) })
}

export const shop = {
  topics: [{ name: 'orders', partitions: 2 }],
  schemas: [{ subject: 'orders-value', schema: avro('id', 'email') }],
  derived: [{ name: 'masked', sql: 'SELECT id FROM orders' }],
  quotas: [{ user: 'ann', limits: { consumer_byte_rate: 1_000_000 } }],
  acls: ['TOPIC:LITERAL:masked ALLOW READ * User:ann'],
}
