import { useEffect, useRef, useState } from 'react'
import type { ReactNode } from 'react'
import type { Overview, Rates } from '../../src/contract/cluster.ts'
import { ratesBetween } from '../../src/contract/rates.ts'
import { useApi } from '../lib/api.ts'
import { bytes, compact, duration } from '../lib/format.ts'
import { Chart } from '../ui/chart.tsx'

const keptMs = 3_600_000
const historyEveryMs = 60_000

const bytesPerSecond = (value: number | null): string => (value === null ? '–' : `${bytes(value)}/s`)
const perSecond = (value: number | null): string => (value === null ? '–' : `${compact(value)}/s`)

/** The history of the brokers, and after its end the rates between overviews. */
function useRates(overview: Overview): readonly Rates[] {
  const past = useApi('GET /history', {}, { everyMs: historyEveryMs }).data?.rates ?? []
  const last = useRef(overview)
  const [live, setLive] = useState<readonly Rates[]>([])
  useEffect(() => {
    const rates = ratesBetween(last.current, overview)
    last.current = overview
    if (rates) setLive(kept => [...kept.filter(({ time }) => time > rates.time - keptMs && time < rates.time), rates])
  }, [overview])
  return [...past, ...live.filter(({ time }) => time > (past.at(-1)?.time ?? 0))]
}

export function Charts({ overview }: { overview: Overview }): ReactNode {
  const history = useRates(overview)
  const times = history.map(({ time }) => time / 1000)
  const line = (label: string, name: keyof Rates) => ({ label, values: history.map(rates => rates[name]) })
  return (
    <div className="columns">
      <Chart
        title="Throughput"
        times={times}
        format={bytesPerSecond}
        lines={[line('Produced', 'producedBytes'), line('Consumed', 'fetchedBytes')]}
      />
      <Chart
        title="Records"
        times={times}
        format={perSecond}
        lines={[line('Produced', 'producedRecords'), line('Flushed to tables', 'flushedRecords')]}
      />
      <Chart title="Produce latency" times={times} format={duration} lines={[line('p50', 'produceP50'), line('p99', 'produceP99')]} />
      <Chart title="Object store latency" times={times} format={duration} lines={[line('p50', 'storeP50'), line('p99', 'storeP99')]} />
    </div>
  )
}
