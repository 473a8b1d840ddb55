import type { Api } from '../../src/contract/routes.ts'

/** Keys are the `id` of each message. */
export async function send(api: Api, topic: string, messages: readonly Record<string, unknown>[]): Promise<void> {
  await api.call('POST /topics/:topic/records', {
    topic,
    records: messages.map(one => ({ key: String(one['id']), value: JSON.stringify(one) })),
  })
}

export async function rowsOf(api: Api, sql: string): Promise<unknown[][]> {
  return (await api.call('POST /sql', { sql, limit: 100_000 })).rows
}
