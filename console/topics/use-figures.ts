/** The figures of some topics, with their rates since the last look. */
import { useQuery } from '@tanstack/react-query'
import type { UseQueryResult } from '@tanstack/react-query'
import { useRef } from 'react'
import type { TopicFigures } from '../../src/contract/topics.ts'
import { api } from '../lib/api.ts'

export interface Figures extends TopicFigures {
  /** Null at the first look. */
  readonly recordsPerSecond: number | null
  readonly seenMs: number
}

const NAMES_PER_REQUEST = 1000
const EVERY_MS = 5000
/** For a list that needs several requests. */
const RARELY_MS = 60_000
/** A shorter time says little about a rate. */
const RATE_MS_MIN = 2000

export function useFigures(names: readonly string[]): UseQueryResult<ReadonlyMap<string, Figures>> {
  const last = useRef(new Map<string, Figures>())
  return useQuery({
    queryKey: ['figures', names.toSorted()],
    async queryFn({ signal }) {
      const figures = new Map<string, Figures>()
      for (let at = 0; at < names.length; at += NAMES_PER_REQUEST) {
        const { topics } = await api.call('POST /topic-summaries', { topics: names.slice(at, at + NAMES_PER_REQUEST) }, signal)
        for (const topic of topics) figures.set(topic.name, withRate(topic, last.current.get(topic.name), performance.now()))
      }
      return (last.current = figures)
    },
    placeholderData: previous => previous,
    refetchInterval: ({ state }) => (names.length > NAMES_PER_REQUEST && state.dataUpdateCount > 1 ? RARELY_MS : EVERY_MS),
    gcTime: 0,
  })
}

function withRate(topic: TopicFigures, before: Figures | undefined, nowMs: number): Figures {
  const { endOffsets } = topic
  if (endOffsets === null || before === undefined || before.endOffsets === null || endOffsets < before.endOffsets)
    return { ...topic, recordsPerSecond: null, seenMs: nowMs }
  if (nowMs - before.seenMs < RATE_MS_MIN) return { ...before, ...topic, endOffsets: before.endOffsets }
  return { ...topic, recordsPerSecond: (1000 * (endOffsets - before.endOffsets)) / (nowMs - before.seenMs), seenMs: nowMs }
}
