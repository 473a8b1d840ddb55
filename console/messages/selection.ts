/** Which messages the URL asks for. */
import type { TopicRecord } from '../../src/contract/records.ts'
import type { Input } from '../../src/contract/routes.ts'
import type { TopicDetail } from '../../src/contract/topics.ts'
import { numberParam } from '../lib/router.ts'

export type Start = 'latest' | 'earliest' | 'offset' | 'time'
type Search = Pick<Input<'GET /topics/:topic/records/search'>, 'text' | 'in' | 'matchCase'>

export interface Selection {
  readonly source: { readonly topic: string; readonly partition: number | undefined; readonly decode: true }
  readonly start: Start
  readonly position: { readonly from?: 'earliest' | 'latest'; readonly offset?: number; readonly time?: number }
  /** Set after a step to an older or newer page. */
  readonly page: { readonly cursor: string; readonly direction: 'forward' | 'backward' } | null
  readonly search: Search | null
}

/** Lists show the first bytes of a message; the rest is read when it is opened or exported. */
export const truncate = 4096

export function selectionOf(topic: string, params: URLSearchParams): Selection {
  // A pasted text often has a space or a line break at an end.
  const text = params.get('q')?.trim()
  const within = (['key', 'value', 'headers'] as const).find(part => part === params.get('in')) ?? 'all'
  const search: Search | null = text ? { text, in: within, matchCase: params.has('case') } : null
  const [before, after] = [params.get('before'), params.get('after')]
  const page = before
    ? ({ cursor: before, direction: 'backward' } as const)
    : after
      ? ({ cursor: after, direction: 'forward' } as const)
      : null
  const common = { source: { topic, partition: numberParam(params, 'partition'), decode: true as const }, page, search }
  const [offset, time] = [numberParam(params, 'offset'), numberParam(params, 'time')]
  if (offset !== undefined) return { ...common, start: 'offset', position: { offset } }
  if (time !== undefined) return { ...common, start: 'time', position: { time } }
  // A search reads forward, so it cannot start at the newest message.
  const from = search !== null || params.get('from') === 'earliest' ? 'earliest' : 'latest'
  return { ...common, start: from, position: { from } }
}

/** Leaves out the records that the topic has lost since they were read. */
export function withoutDeleted(records: readonly TopicRecord[], { partitions }: TopicDetail): TopicRecord[] {
  return records.filter(({ partition, offset }) => offset >= (partitions[partition]?.startOffset ?? 0))
}
