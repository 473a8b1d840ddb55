/** Charts of lines. A legend shows the last values, or those under the pointer. */
import { useEffect, useMemo, useRef, useState } from 'react'
import type { ReactNode, RefObject } from 'react'
import UPlot from 'uplot'

/** These have enough contrast in both themes. */
export const colors = [
  '#139a85',
  '#c9821c',
  '#4f83e0',
  '#d0568c',
  '#9268d8',
  '#7d8f2a',
  '#d9503f',
  '#2b9cc4',
  '#9c6f4e',
  '#3fa34d',
  '#c257cf',
  '#7b8794',
]
const grid = { stroke: 'rgba(128, 140, 136, 0.16)', width: 1 }

export interface Line {
  readonly label: string
  /** Null is a gap. Undefined is a position that only other lines have. */
  readonly values: readonly (number | null | undefined)[]
}

export interface PlotStyle extends Pick<UPlot.Options, 'height' | 'scales' | 'tzDate'> {
  readonly x: UPlot.Axis
  readonly y: UPlot.Axis
  /** Whether values are marked where there is room. Otherwise the area below them is filled. */
  readonly hasPoints?: boolean
}

/** Draws into the element of `frame`. `style` must be the same object at each render. `pointed` is an index of `xs`. */
export function usePlot(
  style: PlotStyle,
  xs: readonly number[],
  lines: readonly Line[],
): { frame: RefObject<HTMLDivElement | null>; pointed: number | null } {
  const frame = useRef<HTMLDivElement>(null)
  const plot = useRef<UPlot>(null)
  const [pointed, setPointed] = useState<number | null>(null)
  const lineCount = lines.length

  useEffect(() => {
    const element = frame.current!
    const { x, y, hasPoints, ...given } = style
    const axis = { stroke: () => getComputedStyle(element).color, font: '11px Figtree, sans-serif', ticks: { show: false } }
    const marks = (stroke: string): UPlot.Series =>
      hasPoints
        ? { points: { fill: stroke, filter: (plot, series, hasRoom) => (hasRoom ? null : isolatedValues(plot, series)) } }
        : { fill: `${stroke}18`, points: { show: false, filter: isolatedValues, size: 4, fill: stroke } }
    const options: UPlot.Options = {
      ...given,
      width: element.clientWidth,
      padding: [8, hasPoints ? 36 : 24, 0, 0],
      legend: { show: false },
      cursor: { y: false, drag: { x: false, y: false } },
      axes: [
        { ...axis, grid: { show: false }, size: 24, space: 90, ...x },
        { ...axis, grid, size: 66, space: 26, ...y },
      ],
      series: [{}, ...colors.slice(0, lineCount).map(stroke => ({ stroke, width: 1.75, ...marks(stroke) }))],
      hooks: { setCursor: [({ cursor }) => setPointed(cursor.idx ?? null)] },
    }
    const chart = new UPlot(options, [[], ...Array.from({ length: lineCount }, () => [])], element)
    plot.current = chart
    const resizing = new ResizeObserver(() => chart.setSize({ width: element.clientWidth, height: style.height }))
    resizing.observe(element)
    return () => {
      resizing.disconnect()
      chart.destroy()
    }
  }, [style, lineCount])

  useEffect(() => plot.current?.setData([[...xs], ...lines.map(({ values }) => [...values])]), [style, xs, lines])

  return { frame, pointed }
}

/** Returns the indexes of the values between two gaps, which no line would show. */
function isolatedValues({ data }: UPlot, series: number): number[] {
  const values = data[series]!
  const own = Array.from(data[0], (_, at) => at).filter(at => values[at] !== undefined)
  const has = (at: number | undefined): boolean => at !== undefined && values[at] !== null
  return own.filter((at, rank) => has(at) && !has(own[rank - 1]) && !has(own[rank + 1]))
}

type Format = (value: number | null) => string

export function Legend({ lines, at, format }: { lines: readonly Line[]; at: number | null; format: Format }): ReactNode {
  return (
    <ul className="legend">
      {lines.map(({ label, values }, index) => (
        <li key={label}>
          <span className="dot" style={{ color: colors[index] }} />
          <span className="muted">{label}</span>
          <strong>{format(values.at(at ?? -1) ?? null)}</strong>
        </li>
      ))}
    </ul>
  )
}

interface ChartProps {
  readonly title: string
  /** Unix seconds. */
  readonly times: readonly number[]
  readonly lines: readonly Line[]
  /** Must be the same function at each render. */
  readonly format: Format
}

/** A live chart of up to an hour. */
export function Chart({ title, times, lines, format }: ChartProps): ReactNode {
  const style = useMemo(() => liveStyle(format), [format])
  const { frame, pointed } = usePlot(style, times, lines)
  return (
    <section className="card chart">
      <header className="card-head">
        <h2>{title}</h2>
        <Legend lines={lines} at={pointed} format={format} />
      </header>
      <div ref={frame} className="plot" aria-hidden="true" />
    </section>
  )
}

function liveStyle(format: Format): PlotStyle {
  return {
    height: 150,
    scales: {
      x: { range: ({ data: [x] }) => [Math.min(x[0] ?? Infinity, (x.at(-1) ?? Date.now() / 1000) - 60), x.at(-1) ?? Date.now() / 1000] },
      y: { range: (_plot, _min, max) => [0, max > 0 ? max * 1.15 : 1] },
    },
    x: { values: (_plot, ticks) => ticks.map(clockTime) },
    y: { values: (_plot, ticks) => ticks.map(format) },
  }
}

function clockTime(seconds: number): string {
  return new Date(seconds * 1000).toTimeString().slice(0, 8)
}
