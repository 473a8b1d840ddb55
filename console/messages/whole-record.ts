import type { TopicRecord } from '../../src/contract/records.ts'
import { api } from '../lib/api.ts'

/** Reads a record again if a list has only its beginning. */
export async function wholeRecord(topic: string, listed: TopicRecord, signal: AbortSignal): Promise<TopicRecord> {
  if (!listed.isTruncated) return listed
  const { partition, offset } = listed
  const [record] = (await api.call('GET /topics/:topic/records', { topic, partition, offset, limit: 1, decode: true }, signal)).records
  if (record?.offset !== offset)
    throw new Error(`The record at offset ${offset} of partition ${partition} has been deleted. Reload the list.`)
  return record
}
