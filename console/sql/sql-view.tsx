/** The editor with its result. The URL has the statement, but opening it runs nothing. */
import { useMutation, useQueries } from '@tanstack/react-query'
import { Play, Save, Square, SquareTerminal } from 'lucide-react'
import { useEffect, useMemo, useRef, useState } from 'react'
import type { ReactNode } from 'react'
import { ApiError } from '../../src/contract/api-error.ts'
import { api, isPassing, queries, useApi } from '../lib/api.ts'
import { sentence } from '../lib/format.ts'
import { setParams, useRoute } from '../lib/router.ts'
import { useSession } from '../lib/session.ts'
import { NoTopics } from '../topics/no-topics.tsx'
import { DialogButton } from '../ui/dialogs.tsx'
import { Select } from '../ui/fields.tsx'
import { Card, Page } from '../ui/layout.tsx'
import { Empty, Failure, Loaded, Notice, Skeleton } from '../ui/states.tsx'
import { fieldsOf, sourcesOf } from './completion.ts'
import type { Names, Source } from './completion.ts'
import { Editor, assistedLengthMax } from './editor.tsx'
import { examplesFor, firstQuery, topLevelNames } from './examples.ts'
import { RecentQueries, useRecent } from './recent.tsx'
import { Refusal } from './refusal.tsx'
import { Result } from './result.tsx'
import type { ChosenAxes } from './result-chart.tsx'
import { SaveAsTopic } from './save-as-topic.tsx'
import { SaveAsView } from './save-as-view.tsx'

const ages = [
  ['', 'All records', 0],
  ['15m', 'Last 15 minutes', 900_000],
  ['1h', 'Last hour', 3_600_000],
  ['1d', 'Last 24 hours', 86_400_000],
  ['7d', 'Last 7 days', 604_800_000],
] as const
const limits = [
  ['', 'Up to 1,000 rows', 1000],
  ['10000', 'Up to 10,000 rows', 10_000],
  ['100000', 'Up to 100,000 rows', 100_000],
] as const
/** Browsers limit how often a page may change its URL. */
const urlDelayMs = 400
const describedMax = 8

interface Run {
  readonly statement: string
  readonly allowIncomplete: boolean
  readonly sinceMs: number | undefined
  /** The labels of the time range and the limit. */
  readonly scope: string
}

export function SqlView(): ReactNode {
  const { mayReadRecords, hint } = useSession()
  const query = useApi('GET /topics', {}, { everyMs: 30_000 })
  const topics = useMemo(() => query.data?.topics.flatMap(({ name, isInternal }) => (isInternal ? [] : [name])) ?? [], [query.data])
  return (
    <Page title="SQL" lead="Query topics by name. Results include all committed records.">
      {mayReadRecords ? (
        <Loaded query={query}>{() => <Opening topics={topics} />}</Loaded>
      ) : (
        <Notice tone="warning" title="SQL is unavailable because this broker does not allow reading records over HTTP.">
          {hint}
        </Notice>
      )}
    </Page>
  )
}

/** Without a statement in the URL, the editor begins with the fields of the parameter `topic`, or of the first topic. */
function Opening({ topics }: { topics: readonly string[] }): ReactNode {
  const { params } = useRoute()
  const [name] = useState(params.get('topic') ?? topics[0])
  const [needsColumns] = useState(name !== undefined && !params.has('q'))
  const table = useApi('GET /sql/tables/:name', { name: name ?? '' }, { enabled: needsColumns, isFixed: true })
  if (needsColumns && !table.isFetched) return <Skeleton />
  const columns = topLevelNames(fieldsOf(table.data?.columns ?? []))
  return <Workbench topics={topics} first={name === undefined ? '' : firstQuery(name, columns)} />
}

function Workbench({ topics, first }: { topics: readonly string[]; first: string }): ReactNode {
  const { params } = useRoute()
  const [since, range, ageMs] = ages.find(([value]) => value === params.get('since')) ?? ages[0]
  const [limit, extent, rows] = limits.find(([value]) => value === params.get('limit')) ?? limits[0]
  const area = useRef<HTMLTextAreaElement>(null)
  const running = useRef<AbortController>(null)
  const recent = useRecent()
  const [axes, setAxes] = useState<ChosenAxes | null>(null)
  const scope = `${range}, ${extent.toLowerCase()}`
  const query = useMutation({
    gcTime: 0,
    mutationFn({ statement, allowIncomplete, sinceMs }: Run) {
      running.current?.abort()
      running.current = new AbortController()
      return api.call('POST /sql', { sql: statement, limit: rows, since: sinceMs, allowIncomplete }, running.current.signal)
    },
    // The query has flushed its topics, which may have added columns.
    onSuccess: () => void queries.invalidateQueries({ queryKey: ['SQL fields'] }),
  })
  useEffect(() => () => running.current?.abort(), [])

  const cancel = (): void => running.current?.abort()
  const { sql, setSql, save } = useStatement(first, () => {
    cancel()
    query.reset()
  })
  const { names, named } = useNames(sql, topics)
  const run = (statement = sql, allowIncomplete = false): void => {
    if (statement.trim() === '') return area.current?.focus()
    save(statement)
    query.mutate(
      { statement, allowIncomplete, sinceMs: ageMs === 0 ? undefined : Date.now() - ageMs, scope },
      { onSuccess: () => recent.add(statement) },
    )
  }
  return (
    <>
      <div onKeyDown={event => event.key === 'Enter' && (event.ctrlKey || event.metaKey) && (event.preventDefault(), run())}>
        <Card>
          <Editor area={area} sql={sql} names={names} onChange={setSql} />
          <div className="toolbar">
            <button type="button" className="button primary" aria-busy={query.isPending} onClick={() => run()}>
              <Play /> Run
            </button>
            <Select
              aria-label="Since"
              title="Selects records by their Kafka timestamp, and not by a field of the message"
              options={ages.map(([value, label]) => [value, label])}
              value={since}
              onChange={({ target }) => setParams({ since: target.value })}
            />
            <Select
              aria-label="Limit"
              options={limits.map(([value, label]) => [value, label])}
              value={limit}
              onChange={({ target }) => setParams({ limit: target.value })}
            />
            <DialogButton label="Save as topic" icon={Save}>
              <SaveAsTopic statement={sql} range={ageMs === 0 ? null : range} />
            </DialogButton>
            <DialogButton label="Save as view" icon={Save}>
              <SaveAsView statement={sql} range={ageMs === 0 ? null : range} />
            </DialogButton>
            {query.isPending && (
              <button type="button" className="button" onClick={() => (cancel(), area.current?.focus())}>
                <Square /> Cancel
              </button>
            )}
            <span className="keys muted end">
              <kbd>{navigator.userAgent.includes('Mac') ? '⌘' : 'Ctrl'} Enter</kbd> to run, <kbd>Ctrl Space</kbd> to complete
            </span>
          </div>
        </Card>
      </div>
      <p className="hidden" role="status">
        {query.isSuccess && 'The query has finished.'}
      </p>
      {query.isIdle && <Start topic={named ?? topics[0]} names={names} onChoose={statement => (run(statement), area.current?.focus())} />}
      {query.isPending && (
        <Card>
          <Skeleton />
        </Card>
      )}
      {query.isError && <QueryFailure error={query.error} run={(...given) => (run(...given), area.current?.focus())} />}
      {query.isSuccess && query.variables.scope !== scope && (
        <Notice
          tone="warning"
          title={`This result is still for “${query.variables.scope}”.`}
          action={
            <button type="button" className="button" onClick={() => run()}>
              Run again
            </button>
          }
        />
      )}
      {query.isSuccess && (
        <Result
          result={query.data}
          isChart={params.get('view') === 'chart'}
          sinceMs={query.variables.sinceMs}
          chosen={axes}
          onChoose={setAxes}
        />
      )}
      <RecentQueries recent={recent} onOpen={statement => (save(statement), area.current?.focus())} />
    </>
  )
}

/** The text of the editor, which follows the parameter `q` and is copied to it. `onOpened`: a link or Back has replaced the text. */
function useStatement(first: string, onOpened: () => void): { sql: string; setSql: (sql: string) => void; save: (sql: string) => void } {
  const inUrl = useRoute().params.get('q')
  const [sql, setText] = useState(inUrl ?? first)
  const written = useRef(inUrl)
  const timer = useRef<ReturnType<typeof setTimeout>>(undefined)
  const write = (text: string, mode: 'push' | 'replace'): void => {
    clearTimeout(timer.current)
    const q = text.toWellFormed() || null
    if (q === written.current) return
    written.current = q
    setParams({ q }, mode)
  }
  useEffect(() => {
    if (inUrl === written.current) return
    clearTimeout(timer.current)
    written.current = inUrl
    setText(inUrl ?? first)
    onOpened()
  }, [inUrl, first, onOpened])
  useEffect(() => () => clearTimeout(timer.current), [])
  return {
    sql,
    setSql(text) {
      setText(text)
      clearTimeout(timer.current)
      timer.current = setTimeout(write, urlDelayMs, text, 'replace')
    },
    save(text) {
      setText(text)
      // Back returns to a text that another one has replaced.
      write(text, text === sql ? 'replace' : 'push')
    },
  }
}

/** Reads the columns of the topics that the statement names. `named` is the first of them. A topic that cannot be described has none. */
function useNames(sql: string, topics: readonly string[]): { names: Names; named: string | undefined } {
  const byName = useMemo(
    () => new Map([...topics.map(name => [name.toLowerCase(), name] as const), ...topics.map(name => [name, name] as const)]),
    [topics],
  )
  const topicOf = ({ topic }: Source): string | undefined => byName.get(topic) ?? byName.get(topic.toLowerCase())
  const tableOf = (source: Source): string => (source.isCurrent ? `current.${topicOf(source)}` : topicOf(source)!)
  const sources = (sql.length > assistedLengthMax ? [] : sourcesOf(sql)).filter(source => topicOf(source) !== undefined)
  const tables = [...new Set(sources.map(tableOf))].slice(0, describedMax)
  const described = useQueries({
    queries: tables.map(name => ({
      queryKey: ['SQL fields', name],
      queryFn: async () => fieldsOf((await api.call('GET /sql/tables/:name', { name })).columns),
      staleTime: 10_000,
    })),
  })
  return { names: { topics, fieldsOf: source => described[tables.indexOf(tableOf(source))]?.data ?? [] }, named: sources.map(topicOf)[0] }
}

function Start({ topic, names, onChoose }: { topic: string | undefined; names: Names; onChoose: (sql: string) => void }): ReactNode {
  // The broker refuses this for an attached topic.
  const current = useApi('GET /sql/tables/:name', { name: `current.${topic}` }, { enabled: topic !== undefined })
  if (topic === undefined) {
    return (
      <Card>
        <NoTopics title="There are no topics to query">Every topic that you are authorized to read can be queried as a table.</NoTopics>
      </Card>
    )
  }
  const columns = topLevelNames(names.fieldsOf({ topic, isCurrent: false, alias: topic }))
  const examples = Object.entries(examplesFor(topic, columns, current.isSuccess)).map(([title, sql]) => (
    <button key={title} type="button" className="button" onClick={() => onChoose(sql)}>
      {title}
    </button>
  ))
  return (
    <Card>
      <Empty icon={SquareTerminal} title="Run the statement, or try an example" action={<div className="row examples">{examples}</div>}>
        Queries use DuckDB’s SQL dialect. These examples read <code>{topic}</code>.
      </Empty>
    </Card>
  )
}

function QueryFailure({ error, run }: { error: Error; run: (statement?: string, allowIncomplete?: boolean) => void }): ReactNode {
  if (error.name === 'AbortError') return <Notice title="The query was cancelled." />
  if (error instanceof ApiError && error.code === 'SQL_NOT_AVAILABLE') {
    return (
      <Card>
        <Empty icon={SquareTerminal} title={sentence(error.message)}>
          {error.hint}
        </Empty>
      </Card>
    )
  }
  if (!(error instanceof ApiError) || isPassing(error)) return <Failure error={error} retry={() => run()} />
  const anyway = { label: 'Show the incomplete result', onChoose: () => run(undefined, true) }
  return <Refusal error={error} onApply={run} others={error.code === 'INCOMPLETE' ? [anyway] : []} />
}
