import { Fragment } from 'react'
import type { ReactNode } from 'react'
import type { Table } from '../../src/contract/tables.ts'
import { count } from '../lib/format.ts'
import { DataTable } from '../ui/data-table.tsx'
import type { Column } from '../ui/data-table.tsx'
import { Card } from '../ui/layout.tsx'
import { TypeTree } from './type-tree.tsx'
import { nestedColumns } from './types.ts'
import type { NamedType } from './types.ts'

type Field = Table['fieldsWithoutColumn'][number]

/** The record's columns come first in a table, whatever their names are. */
const RECORD_COLUMNS = 7

const columns: readonly Column<NamedType>[] = [
  { title: 'Name', sortBy: ({ name }) => name, cell: ({ name }) => <Path name={name} /> },
  { title: 'Type', sortBy: ({ type }) => type.title, cell: ({ type }) => <TypeTree type={type} /> },
]

/** A line may break only after a dot. */
function Path({ name }: { name: string }): ReactNode {
  return (
    <span className="mono name path">
      {name.split(/(?<=\.)/).map((step, at) => (
        <Fragment key={at}>
          {step}
          <wbr />
        </Fragment>
      ))}
    </span>
  )
}

export function Columns({ table }: { table: Table }): ReactNode {
  // The fields of the messages tell more than the columns that every topic has.
  const fixed = new Set([...table.columns.slice(0, RECORD_COLUMNS).map(({ name }) => name), 'valueTemplate'])
  const rows = table.isAttached ? table.columns : table.columns.toSorted((a, b) => Number(fixed.has(a.name)) - Number(fixed.has(b.name)))
  return (
    <Card title="Columns">
      <ColumnList label="Columns" rows={rows} />
    </Card>
  )
}

export function ColumnList({ label, rows }: { label: string; rows: Table['columns'] }): ReactNode {
  return <DataTable label={label} rows={nestedColumns(rows)} columns={columns} keyOf={({ name }) => name} pageSize={20} />
}

const reasons: Readonly<Record<Field['reason'], string>> = {
  limit: 'The table has reached its column limit. Increase the topic config bayou.value.columns.max.',
  map: 'The field is a map key. Declare the map as a STRING column to keep all of its entries.',
  ids: 'The keys are ids, which get no columns',
  name: 'The field name is empty or longer than 255 characters.',
  type: 'The value’s type does not match the column type.',
  number: 'The number would lose precision in its column.',
  repeated: 'The field appears twice in one object, and the column holds the first value.',
  message: 'The message is not a UTF-8 JSON object, or is nested too deeply.',
}

const fieldColumns: readonly Column<Field>[] = [
  { title: 'Field', cell: ({ field }) => <Path name={field} /> },
  { title: 'Reason', cell: ({ reason }) => reasons[reason] },
  { title: 'Values', kind: 'number', sortBy: ({ values }) => values, cell: ({ values }) => count(values) },
]

export function FieldsWithoutColumn({ table }: { table: Table }): ReactNode {
  if (table.fieldsWithoutColumn.length === 0) return null
  return (
    <Card title="Fields without a column" note="No data is lost: consumers still receive the complete messages.">
      <DataTable
        label="Fields without a column"
        rows={table.fieldsWithoutColumn}
        columns={fieldColumns}
        keyOf={({ field, reason }) => `${reason} ${field}`}
        pageSize={10}
      />
    </Card>
  )
}
