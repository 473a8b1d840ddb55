/** The deleted topics that are kept. It shows nothing if there are none. */
import { Trash2, Undo2 } from 'lucide-react'
import type { ReactNode } from 'react'
import type { DeletedTopic } from '../../src/http/api/contract/topics.ts'
import { api, useApi } from '../lib/api.ts'
import { ago, count, dateTime } from '../lib/format.ts'
import { DataTable } from '../ui/data-table.tsx'
import type { Column } from '../ui/data-table.tsx'
import { DialogButton, FormDialog } from '../ui/dialogs.tsx'
import { TextField } from '../ui/fields.tsx'
import type { Values } from '../ui/fields.tsx'
import { Card } from '../ui/layout.tsx'
import type { Outcome } from '../ui/toasts.tsx'

const columns: Column<DeletedTopic>[] = [
  { title: 'Name', cell: ({ name }) => name },
  { title: 'Partitions', kind: 'number', cell: ({ partitions }) => count(partitions) },
  { title: 'Deleted', cell: ({ deletedAt }) => ago(deletedAt) },
  { title: 'Kept until', cell: ({ keptUntil }) => dateTime(keptUntil) },
  {
    title: 'Actions',
    kind: 'actions',
    cell: topic => (
      <>
        <DialogButton label={`Undelete ${topic.name}`} icon={Undo2} kind="icon">
          <Undelete topic={topic} />
        </DialogButton>
        <DialogButton label={`Purge ${topic.name}`} icon={Trash2} kind="icon">
          <Purge topic={topic} />
        </DialogButton>
      </>
    ),
  },
]

export function DeletedTopics(): ReactNode {
  const topics = useApi('GET /deleted-topics', {}, { everyMs: 10_000 }).data?.topics ?? []
  return (
    topics.length > 0 && (
      <Card title="Recently deleted">
        <DataTable label="Recently deleted" rows={topics} columns={columns} keyOf={({ id }) => id} />
      </Card>
    )
  )
}

function Undelete({ topic: { name, id } }: { topic: DeletedTopic }): ReactNode {
  const undelete = async (values: Values): Promise<Outcome> => {
    const back = await api.call('POST /deleted-topics/:topic/undelete', { topic: name, id, as: values.text('name') })
    return { title: `Undeleted ${back.name}`, warnings: back.warnings }
  }
  const description = 'Restores the topic with its records, table, configs and group offsets.'
  return (
    <FormDialog title="Undelete topic" description={description} action="Undelete" onSubmit={undelete}>
      <TextField label="Name" name="name" defaultValue={name} required />
    </FormDialog>
  )
}

function Purge({ topic: { name, id } }: { topic: DeletedTopic }): ReactNode {
  const purge = async (): Promise<Outcome> => {
    const { warnings } = await api.call('DELETE /deleted-topics/:topic', { topic: name, id })
    return { title: `Purged ${name}`, warnings }
  }
  const description = 'Permanently removes the deleted topic from the object store now. This cannot be undone.'
  return <FormDialog title="Purge topic" description={description} action="Purge" confirmation={name} isDestructive onSubmit={purge} />
}
