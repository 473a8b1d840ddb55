import { useEffect, useEffectEvent, useState } from 'react'
import type { TopicRecord } from '../../src/contract/records.ts'
import type { Output } from '../../src/contract/routes.ts'
import { api, isPassing } from '../lib/api.ts'
import { truncate } from './selection.ts'
import type { Selection } from './selection.ts'

type Page = Output<'GET /topics/:topic/records'>

interface Tail {
  readonly page: Page | undefined
  readonly records: readonly TopicRecord[]
  readonly cursor: string
  readonly error: Error | null
}

/** After so many records the tail starts again at the newest page. That bounds the memory and the load, however fast the topic is. */
const recordsMax = 250
const pauseMs = 1000

/** Returns the records that have arrived after `page`. It follows the topic while `isLive` is set and the tab is visible. */
export function useTail(source: Selection['source'], page: Page | undefined, isLive: boolean, reload: () => Promise<unknown>): Tail {
  const [kept, setTail] = useState<Tail | null>(null)
  const tail = kept !== null && kept.page === page ? kept : { page, records: [], cursor: page?.next ?? '', error: null }
  const isVisible = useIsVisible()

  const follow = useEffectEvent(async (signal: AbortSignal): Promise<void> => {
    let current: Tail = tail
    const pause = (): Promise<void> => new Promise(resolve => setTimeout(resolve, pauseMs))
    while (!signal.aborted) {
      const limit = recordsMax - current.records.length
      if (limit <= 0) {
        await pause()
        if (!signal.aborted) await reload()
        continue
      }
      const openedMs = performance.now()
      let hasEvents = false
      try {
        const input = { ...source, cursor: current.cursor, truncate, limit }
        for await (const { records, cursor } of api.stream('GET /topics/:topic/records/follow', input, signal)) {
          if (signal.aborted) return
          hasEvents = true
          current = { page, records: [...current.records, ...byTime(records)], cursor, error: null }
          setTail(current)
        }
      } catch (error) {
        if (signal.aborted) return
        // The broker closes a stream when its token expires. The next one has a new token, or tells what is wrong.
        if (hasEvents && isPassing(error) && performance.now() - openedMs > pauseMs) continue
        setTail({ ...current, error: error as Error })
        if (!isPassing(error)) return
        await pause()
      }
    }
  })

  useEffect(() => {
    if (page === undefined || !isLive || !isVisible) return
    const stop = new AbortController()
    void follow(stop.signal)
    return () => stop.abort()
  }, [page, isLive, isVisible])
  return tail
}

/** An event has its records partition by partition. Those of one partition keep their order, whatever their timestamps. */
function byTime(records: readonly TopicRecord[]): TopicRecord[] {
  const latest = new Map<number, number>()
  const timed = records.map(record => {
    const time = Math.max(record.timestamp, latest.get(record.partition) ?? -1)
    latest.set(record.partition, time)
    return { record, time }
  })
  return timed.sort((a, b) => a.time - b.time).map(({ record }) => record)
}

/** A browser has only six connections to a host, which tails in hidden tabs would use up. */
function useIsVisible(): boolean {
  const [isVisible, setVisible] = useState(!document.hidden)
  useEffect(() => {
    const update = (): void => setVisible(!document.hidden)
    document.addEventListener('visibilitychange', update)
    return () => document.removeEventListener('visibilitychange', update)
  }, [])
  return isVisible
}
