/** The result of a query, as a table or a chart, and its exports. */
import { Download, SearchX } from 'lucide-react'
import { Fragment, memo } from 'react'
import type { ReactNode } from 'react'
import { csvOf } from '../../src/contract/sql-text.ts'
import type { SqlResult } from '../../src/contract/sql.ts'
import { download } from '../lib/bytes.ts'
import { ago, bytes, dateTime, duration, plural } from '../lib/format.ts'
import { setParams } from '../lib/router.ts'
import { warningText } from '../lib/wording.ts'
import { Card } from '../ui/layout.tsx'
import { Empty, Notice } from '../ui/states.tsx'
import { ResultChart } from './result-chart.tsx'
import type { ChartProps } from './result-chart.tsx'
import { ResultTable, uniqueNames } from './result-table.tsx'

interface ResultProps extends ChartProps {
  readonly isChart: boolean
  /** The start of the time range with which the query has run, in Unix milliseconds. */
  readonly sinceMs: number | undefined
}

/** Typing in the editor does not render it again. */
export const Result = memo(({ result, isChart, sinceMs, ...axes }: ResultProps): ReactNode => {
  const { rows, truncated, tables, warnings, elapsedMs } = result
  const actions = rows.length > 0 && (
    <>
      <div className="segments" role="group" aria-label="View">
        <button type="button" aria-pressed={!isChart} onClick={() => setParams({ view: null })}>
          Table
        </button>
        <button type="button" aria-pressed={isChart} onClick={() => setParams({ view: 'chart' })}>
          Chart
        </button>
      </div>
      <button type="button" className="button" onClick={() => download('result.csv', [csvOf(result, 'spreadsheet')], 'text/csv')}>
        <Download /> CSV
      </button>
      <button type="button" className="button" onClick={() => download('result.json', [jsonOf(result)], 'application/json')}>
        <Download /> JSON
      </button>
    </>
  )
  const note = (
    <>
      {sinceMs !== undefined && `Only records whose Kafka timestamp is ${dateTime(sinceMs)} (your time) or later · `}
      Took {duration(elapsedMs)}
      {tables.map(table => (
        <Fragment key={table.name}>
          {' · '}
          <bdi>{table.name}</bdi> {readText(table)}
        </Fragment>
      ))}
    </>
  )
  return (
    <Card title={plural(rows.length, 'row')} note={note} actions={actions}>
      {truncated && (
        <Notice
          tone="warning"
          title={`The result was truncated to ${plural(rows.length, 'row')}. This also applies to the chart and exports.`}
        >
          Raise the limit, select fewer columns, or aggregate.
        </Notice>
      )}
      {warnings.map(warning => (
        <Notice key={warning} tone="warning" title={warningText(warning)} />
      ))}
      {rows.length === 0 && <Empty icon={SearchX} title="The query returned no rows" />}
      {rows.length > 0 && (isChart ? <ResultChart result={result} {...axes} /> : <ResultTable result={result} />)}
    </Card>
  )
})

/** An array with an object for each row. */
function jsonOf({ columns, rows }: SqlResult): string {
  const names = uniqueNames(columns)
  return `[\n${rows.map(row => JSON.stringify(Object.fromEntries(names.map((name, at) => [name, row[at]])))).join(',\n')}\n]\n`
}

function readText({ name, version, files, bytes: size, refreshedAt }: SqlResult['tables'][number]): string {
  if (refreshedAt !== undefined) return `as of ${ago(refreshedAt)}`
  if (version === null) return name.startsWith('views.') ? 'computed just now' : 'has no table yet'
  return `at version ${version} (${plural(files, 'file')}, ${bytes(size)})`
}
