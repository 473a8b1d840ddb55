/** Whether a group is catching up, and its lag over time. */
import type { ReactNode } from 'react'
import type { GroupDetail } from '../../src/contract/groups.ts'
import { ago, compact, count, dateTime, duration, sum } from '../lib/format.ts'
import { Chart } from '../ui/chart.tsx'
import { Stat, Stats } from '../ui/layout.tsx'

const directions = {
  'keeping-up': 'Keeping up',
  'catching-up': 'Catching up',
  steady: 'Not catching up',
  'falling-behind': 'Falling behind',
}

export function LagTrend({ group: { trend, committedAt, history = [] } }: { group: GroupDetail }): ReactNode {
  if (trend === undefined) return null
  const { direction, consumedPerSecond, arrivedPerSecond, secondsToCatchUp } = trend
  const left = secondsToCatchUp !== null && `About ${duration(Math.ceil(secondsToCatchUp) * 1000)} left`
  // Each topic has its own times of measurement, and counts with its last one.
  const longest = history.reduce((most, { points }) => (points.length > most.length ? points : most), history[0]?.points ?? [])
  const values = longest.map(({ time }) => sum(history, ({ points }) => points.findLast(point => point.time <= time + 1000)?.lag ?? 0))
  return (
    <>
      <Stats>
        <Stat label="Trend" note={direction === null ? 'It takes a few commits to measure' : left}>
          {direction === null ? 'Not known yet' : directions[direction]}
        </Stat>
        <Stat label="Consumed" note="Records per second">
          {compact(consumedPerSecond)}
        </Stat>
        <Stat label="Arriving" note="Records per second">
          {compact(arrivedPerSecond)}
        </Stat>
        <Stat label="Last commit" note={typeof committedAt === 'number' && dateTime(committedAt)}>
          {committedAt === null ? 'Never' : ago(committedAt)}
        </Stat>
      </Stats>
      <Chart title="Lag over time" times={longest.map(({ time }) => time / 1000)} lines={[{ label: 'Records', values }]} format={count} />
    </>
  )
}
