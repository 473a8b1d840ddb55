/** Lines over a time or a number, or a bar for each category. */
import { ChartLine } from 'lucide-react'
import { useMemo, useState } from 'react'
import type { ReactNode } from 'react'
import UPlot from 'uplot'
import type { SqlResult } from '../../src/contract/sql.ts'
import { compact, count } from '../lib/format.ts'
import { Legend, colors, usePlot } from '../ui/chart.tsx'
import type { PlotStyle } from '../ui/chart.tsx'
import { Pager } from '../ui/data-table.tsx'
import { SelectField } from '../ui/fields.tsx'
import { Empty, Notice } from '../ui/states.tsx'
import { firstAxes, hasRepeats, labelOf, linesOf, numberOf, scaleOf } from './chart-data.ts'
import type { Axes } from './chart-data.ts'

const barsMax = 50
const digits = new Intl.NumberFormat('en-US', { maximumFractionDigits: 2, maximumSignificantDigits: 4, roundingPriority: 'morePrecision' })
const figure = (value: number | null): string => (value === null ? '–' : digits.format(value))

/** Axes that the user has chosen. They apply to every result with the same columns. */
export interface ChosenAxes extends Axes {
  readonly columns: string
}

export interface ChartProps {
  readonly result: SqlResult
  readonly chosen: ChosenAxes | null
  readonly onChoose: (axes: ChosenAxes) => void
}

export function ResultChart({ result, chosen, onChoose }: ChartProps): ReactNode {
  const { columns } = result
  const signature = JSON.stringify(columns)
  const axes = useMemo(() => (chosen?.columns === signature ? chosen : firstAxes(result)), [result, chosen, signature])
  const isAmbiguous = useMemo(() => axes !== null && hasRepeats(result, axes), [result, axes])
  if (axes === null) {
    return (
      <Empty icon={ChartLine} title="A chart requires a numeric column">
        Add one, such as <code>count(*)</code> with <code>GROUP BY</code>.
      </Empty>
    )
  }
  const hasBars = scaleOf(columns[axes.x]!.type) === 'category'
  const all = columns.map(({ name }, at) => [String(at), name] as const)
  const choice = (label: string, axis: keyof Axes, options: typeof all): ReactNode => (
    <SelectField
      label={label}
      options={options}
      value={axes[axis]}
      onChange={({ target }) => onChoose({ ...axes, columns: signature, [axis]: Number(target.value) })}
    />
  )
  const numeric = all.filter((_, at) => scaleOf(columns[at]!.type) === 'number')
  return (
    <div className="result-chart">
      <div className="toolbar">
        {choice('Show', 'y', numeric)}
        {choice('By', 'x', all)}
        {choice('Split by', 'split', [['-1', '–'], ...all])}
      </div>
      {isAmbiguous && (
        <Notice
          tone="warning"
          title={`Several rows have the same ${columns[axes.x]!.name}. The chart shows each of them, and not their sum.`}
        >
          Choose a column under “Split by”, or aggregate the rows with <code>GROUP BY</code>.
        </Notice>
      )}
      {hasBars ? <Bars result={result} axes={axes} /> : <Lines key={`${axes.x} ${axes.split}`} result={result} axes={axes} />}
    </div>
  )
}

function Bars({ result: { rows }, axes }: { result: SqlResult; axes: Axes }): ReactNode {
  const values = rows.slice(0, barsMax).map(row => numberOf(row[axes.y]))
  const known = values.filter(value => value !== null)
  const [least, most] = [Math.min(0, ...known), Math.max(0, ...known)]
  const share = (length: number): string => `${(100 * length) / (most - least || 1)}%`
  return (
    <>
      <ul className="bars" aria-label="Bars">
        {values.map((value, at) => (
          <li key={at}>
            <bdi>{(axes.split === -1 ? [axes.x] : [axes.x, axes.split]).map(column => labelOf(rows[at]![column])).join(', ')}</bdi>
            <span>
              {value !== null && <span style={{ marginLeft: share(Math.min(0, value) - least), width: share(Math.abs(value)) }} />}
            </span>
            <strong>{figure(value)}</strong>
          </li>
        ))}
      </ul>
      {rows.length > barsMax && (
        <p className="strip muted">{`Showing the first ${barsMax} of ${count(rows.length)} rows. Use ORDER BY to choose which ones.`}</p>
      )}
    </>
  )
}

const utc = (seconds: number): string => new Date(seconds * 1000).toISOString().slice(0, 23).replace('T', ' ')
/** Short labels would repeat if the steps are small beside the values. */
const numberTicks: UPlot.Axis.Values = (_plot, ticks) =>
  ticks.map(new Set(ticks.map(compact)).size === ticks.length && Math.abs(ticks.at(-1)!) >= 1e4 ? compact : figure)

const overNumbers: PlotStyle = {
  height: 320,
  hasPoints: true,
  scales: { x: { time: false } },
  x: { values: numberTicks },
  y: { values: numberTicks, space: 40 },
}
const overTime: PlotStyle = {
  ...overNumbers,
  scales: { x: { range: (_plot, min, max) => (min === max ? [min - 60, max + 60] : [min, max]) } },
  tzDate: seconds => UPlot.tzDate(new Date(seconds * 1000), 'Etc/UTC'),
  x: {
    space: 100,
    values: (_plot, ticks, _axis, _space, step) =>
      ticks.map(tick =>
        step >= 86_400 ? utc(tick).slice(0, 10) : step >= 60 ? utc(tick).slice(5, 16) : utc(tick).slice(11, step < 1 ? 23 : 19),
      ),
  },
}

function Lines({ result, axes }: { result: SqlResult; axes: Axes }): ReactNode {
  const [first, setFirst] = useState(0)
  const { xs, lines, all } = useMemo(() => linesOf(result, axes, colors.length, first), [result, axes, first])
  const isTime = scaleOf(result.columns[axes.x]!.type) === 'time'
  const { frame, pointed } = usePlot(isTime ? overTime : overNumbers, xs, lines)
  const x = xs.at(pointed ?? -1)
  return (
    <>
      <div className="card-head">
        <span className="muted">{x === undefined ? 'No values to plot' : isTime ? `${utc(x).replace('.000', '')} UTC` : figure(x)}</span>
        <Legend lines={lines} at={pointed} format={figure} />
      </div>
      <div ref={frame} className="plot" aria-hidden="true" />
      {all > lines.length && (
        <Pager
          previous={first > 0 && (() => setFirst(first - colors.length))}
          next={first + lines.length < all && (() => setFirst(first + colors.length))}
        >
          Series {count(first + 1)}–{count(first + lines.length)} of {count(all)}
        </Pager>
      )}
    </>
  )
}
