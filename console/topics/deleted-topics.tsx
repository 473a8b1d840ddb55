/** The deleted topics that are kept. It shows nothing if there are none. */
import { Trash2, Undo2 } from 'lucide-react'
import { useState } from 'react'
import type { ReactNode } from 'react'
import type { DeletedTopic } from '../../src/contract/topics.ts'
import { api, useApi } from '../lib/api.ts'
import { ago, count, dateTime } from '../lib/format.ts'
import { DataTable } from '../ui/data-table.tsx'
import type { Column } from '../ui/data-table.tsx'
import { DialogButton, FormDialog } from '../ui/dialogs.tsx'
import { Card } from '../ui/layout.tsx'
import { Notice } from '../ui/states.tsx'
import type { Outcome } from '../ui/toasts.tsx'
import { TopicNameField } from './create-topic.tsx'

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
  const [wanted, setWanted] = useState(name)
  const namesake = useApi('GET /topics/:topic', { topic: name }, { everyMs: 3000, of: id })
  const isTaken = wanted === name && namesake.isSuccess
  const replaceEmpty = isTaken && namesake.data.partitions.every(({ endOffset }) => endOffset === 0)
  const undelete = async (): Promise<Outcome> => {
    const back = await api.call('POST /deleted-topics/:topic/undelete', { topic: name, id, as: wanted, replaceEmpty })
    return { title: `Undeleted ${back.name}`, warnings: back.warnings }
  }
  const description = 'Restores the topic with its records, table, configs and group offsets.'
  return (
    <FormDialog
      title="Undelete topic"
      description={description}
      action={replaceEmpty ? 'Replace and undelete' : 'Undelete'}
      isBlocked={!namesake.isFetched || (isTaken && !replaceEmpty)}
      onSubmit={undelete}
    >
      <TopicNameField label="Name" value={wanted} onChange={({ target }) => setWanted(target.value)} />
      {isTaken && (
        <Notice tone="warning" title={`A new topic has the name ${name}, and ${replaceEmpty ? 'is still empty' : 'is in use'}.`}>
          {replaceEmpty
            ? 'It will be replaced. Consumers that are running may read the restored records again.'
            : 'Choose another name for the restored topic.'}
        </Notice>
      )}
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
