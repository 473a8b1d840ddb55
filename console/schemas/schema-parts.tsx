/** What the views of a subject and of a schema share. */
import { Download } from 'lucide-react'
import type { ReactNode } from 'react'
import type { SchemaUse, ShownSchema } from '../../src/contract/schemas.ts'
import { download } from '../lib/bytes.ts'
import { href } from '../lib/router.ts'
import { CopyButton } from '../ui/code.tsx'
import { DataTable } from '../ui/data-table.tsx'
import type { Column } from '../ui/data-table.tsx'
import { Card } from '../ui/layout.tsx'
import { extensions } from './names.ts'

export function SchemaButtons({ schema: { text, type }, file }: { schema: ShownSchema; file: string }): ReactNode {
  const save = (): void => download(`${file}.${extensions[type]}`, [text, '\n'], 'application/octet-stream')
  return (
    <>
      <CopyButton label="Copy the schema" text={text} />
      <button type="button" className="button icon" aria-label="Download the schema" title="Download" onClick={save}>
        <Download />
      </button>
    </>
  )
}

type Row = SchemaUse & { readonly name?: string }

const nameColumn: Column<Row> = { title: 'Name', cell: ({ name }) => <span className="mono name">{name}</span> }
const columns: readonly Column<Row>[] = [
  {
    title: 'Subject',
    cell: ({ subject, version }) => (
      <a className="name" href={href(['schemas', subject], { version })}>
        {subject}
      </a>
    ),
  },
  { title: 'Version', kind: 'number', cell: ({ version }) => version },
]

/** Nothing without rows. */
export function VersionLinks({ title, note, rows }: { title: string; note: string; rows: readonly Row[] }): ReactNode {
  if (rows.length === 0) return null
  return (
    <Card title={title} note={note}>
      <DataTable
        label={title}
        rows={rows}
        columns={rows[0]!.name === undefined ? columns : [nameColumn, ...columns]}
        keyOf={row => JSON.stringify(row)}
        pageSize={10}
      />
    </Card>
  )
}

export function References({ schema }: { schema: ShownSchema }): ReactNode {
  return <VersionLinks title="References" note="Schemas that this schema references." rows={schema.references} />
}
