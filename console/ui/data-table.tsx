/** A table that sorts, and renders one page of its rows. */
import { ArrowDown, ArrowUp, ChevronLeft, ChevronRight, SearchX } from 'lucide-react'
import { useState } from 'react'
import type { ReactNode } from 'react'
import { count } from '../lib/format.ts'
import { numberParam, setParams, useRoute } from '../lib/router.ts'
import { Empty } from './states.tsx'

export interface Column<Row> {
  readonly title: string
  /** A second line of the title, in a column that does not sort. */
  readonly note?: string
  readonly cell: (row: Row) => ReactNode
  /** Makes the column sortable. */
  readonly sortBy?: (row: Row) => string | number | null
  /** `number` is aligned right and sorts largest first; `actions` hides its title. */
  readonly kind?: 'number' | 'actions'
  /** For the last column: it stays in sight while a narrow table scrolls. */
  readonly isPinned?: boolean
}

interface TableProps<Row> {
  readonly label: string
  readonly rows: readonly Row[]
  readonly columns: readonly Column<Row>[]
  readonly keyOf: (row: Row) => string | number
  readonly empty?: ReactNode
  readonly pageSize?: number
  /** Keeps order and page in the URL. At most one table of a view does. */
  readonly isInUrl?: boolean
}

interface Position {
  /** The title of a column; with a leading "-" for the descending order. */
  readonly sort: string
  readonly page: number
}

export interface Paged<Row> extends Position {
  readonly shown: readonly Row[]
  readonly move: (to: Position) => void
}

const collator = new Intl.Collator('en', { numeric: true })

export function usePaged<Row>(props: Pick<TableProps<Row>, 'rows' | 'columns' | 'pageSize' | 'isInUrl'>): Paged<Row> {
  const { rows, columns, pageSize = 50, isInUrl } = props
  const { params } = useRoute()
  const [own, setOwn] = useState<Position>({ sort: '', page: 1 })
  const { sort, page: wanted } = isInUrl ? { sort: params.get('sort') ?? '', page: numberParam(params, 'page') ?? 1 } : own
  const page = Math.max(1, Math.min(wanted, Math.ceil(rows.length / pageSize)))
  const sortBy = columns.find(({ title }) => title.toLowerCase() === sort.replace(/^-/, ''))?.sortBy
  const sign = sort.startsWith('-') ? -1 : 1
  const sorted = sortBy ? rows.toSorted((a, b) => sign * compare(sortBy(a), sortBy(b))) : rows
  const move = isInUrl ? (to: Position) => setParams({ sort: to.sort, page: to.page === 1 ? null : to.page }) : setOwn
  return { sort, page, move, shown: sorted.slice((page - 1) * pageSize, page * pageSize) }
}

function compare(a: string | number | null, b: string | number | null): number {
  return typeof a === 'string' && typeof b === 'string' ? collator.compare(a, b) : Number(a ?? -1) - Number(b ?? -1)
}

export function DataTable<Row>(props: TableProps<Row>): ReactNode {
  return <PagedTable {...props} paged={usePaged(props)} />
}

/** For a view that needs to know which rows are shown. */
export function PagedTable<Row>(props: TableProps<Row> & { paged: Paged<Row> }): ReactNode {
  const { label, rows, columns, keyOf, empty, pageSize = 50, paged } = props
  const { sort, page, shown, move } = paged
  if (rows.length === 0) return empty ?? <NoMatch />
  return (
    <>
      <Scroller label={label}>
        <table>
          <thead>
            <tr>
              {columns.map(column => (
                <Heading key={column.title} column={column} sort={sort} onSort={next => move({ sort: next, page: 1 })} />
              ))}
            </tr>
          </thead>
          <tbody>
            {shown.map(row => (
              <tr key={keyOf(row)}>
                {columns.map(column => (
                  <td key={column.title} className={classOf(column)}>
                    {column.cell(row)}
                  </td>
                ))}
              </tr>
            ))}
          </tbody>
        </table>
      </Scroller>
      {rows.length > pageSize && (
        <Pager
          previous={page > 1 && (() => move({ sort, page: page - 1 }))}
          next={page * pageSize < rows.length && (() => move({ sort, page: page + 1 }))}
        >
          {count((page - 1) * pageSize + 1)}–{count((page - 1) * pageSize + shown.length)} of {count(rows.length)}
        </Pager>
      )}
    </>
  )
}

function classOf<Row>({ kind, isPinned }: Column<Row>): string | undefined {
  return isPinned ? `${kind ?? ''} pinned` : kind
}

export function NoMatch(): ReactNode {
  return (
    <Empty icon={SearchX} title="No matches">
      Try fewer or different search terms.
    </Empty>
  )
}

/** In a narrow window a table scrolls sideways, also by the keyboard. */
export function Scroller({ label, children }: { label: string; children: ReactNode }): ReactNode {
  return (
    <div className="scroller" role="group" aria-label={label} tabIndex={0}>
      {children}
    </div>
  )
}

function Heading<Row>({ column, sort, onSort }: { column: Column<Row>; sort: string; onSort: (sort: string) => void }): ReactNode {
  const { title, note, kind, sortBy } = column
  if (!sortBy)
    return (
      <th className={classOf(column)}>
        {kind === 'actions' ? <span className="hidden">{title}</span> : title}
        {note && <small>{note}</small>}
      </th>
    )
  const name = title.toLowerCase()
  const order = sort === name ? 'ascending' : sort === `-${name}` ? 'descending' : undefined
  const isNextDown = order === undefined ? kind === 'number' : order === 'ascending'
  return (
    <th className={classOf(column)} aria-sort={order}>
      <button type="button" onClick={() => onSort(isNextDown ? `-${name}` : name)}>
        {title}
        {order === 'ascending' && <ArrowUp />}
        {order === 'descending' && <ArrowDown />}
      </button>
    </th>
  )
}

interface PagerProps {
  readonly previous: (() => void) | false
  readonly next: (() => void) | false
  readonly labels?: readonly [string, string]
  readonly children?: ReactNode
}

export function Pager({ previous, next, labels = ['Previous', 'Next'], children }: PagerProps): ReactNode {
  return (
    <div className="pager">
      <span className="muted">{children}</span>
      <button type="button" className="button" disabled={!previous} onClick={previous || undefined}>
        <ChevronLeft /> {labels[0]}
      </button>
      <button type="button" className="button" disabled={!next} onClick={next || undefined}>
        {labels[1]} <ChevronRight />
      </button>
    </div>
  )
}
