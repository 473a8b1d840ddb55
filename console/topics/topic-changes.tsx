/** Changes of a topic that need a confirmation. */
import type { ReactNode } from 'react'
import type { TopicDetail } from '../../src/contract/topics.ts'
import { api, useApi } from '../lib/api.ts'
import { plural } from '../lib/format.ts'
import { navigate } from '../lib/router.ts'
import { FormDialog } from '../ui/dialogs.tsx'
import { SelectField, TextField, partitionOptions } from '../ui/fields.tsx'
import type { Values } from '../ui/fields.tsx'
import { Notice } from '../ui/states.tsx'

export function AddPartitions({ topic }: { topic: TopicDetail }): ReactNode {
  const least = topic.partitions.length + 1
  const add = async (values: Values): Promise<string> => {
    const partitions = values.number('partitions')!
    await api.call('POST /topics/:topic/partitions', { topic: topic.name, partitions })
    return `${topic.name} now has ${plural(partitions, 'partition')}`
  }
  const description =
    'Partitions cannot be removed later. New records may go to a different partition than existing records with the same key.'
  return (
    <FormDialog title="Add partitions" description={description} action="Add" onSubmit={add}>
      <TextField label="New number of partitions" name="partitions" type="number" min={least} defaultValue={least} required />
    </FormDialog>
  )
}

export function DeleteRecords({ topic }: { topic: TopicDetail }): ReactNode {
  const remove = async (values: Values): Promise<string> => {
    const before = values.number('before') ?? 'end'
    await api.call('DELETE /topics/:topic/records', { topic: topic.name, partition: values.number('partition'), before })
    return `Deleted records from ${topic.name}`
  }
  return (
    <FormDialog
      title="Delete records"
      description="Consumers will no longer be able to read these records. They are also removed from the table, unless bayou.table.retention.ms retains them. This cannot be undone."
      action="Delete records"
      confirmation={topic.name}
      isDestructive
      onSubmit={remove}
    >
      <div className="fields">
        <SelectField label="Partition" name="partition" options={partitionOptions(topic.partitions.length, 'All partitions')} />
        <TextField label="Before offset" name="before" type="number" min={0} placeholder="All records" />
      </div>
    </FormDialog>
  )
}

export function DeleteTopic({ topic }: { topic: TopicDetail }): ReactNode {
  const isAttached = useApi('GET /topics/:topic/table', { topic: topic.name }).data?.isAttached
  const derived = useApi('GET /derived-topics', {})
  const creators = useApi('GET /topics/:topic/auto-creators', { topic: topic.name }, { everyMs: 3000 })
  const clients = creators.data?.clients.map(({ clientId, host }) => `${clientId || '(no client id)'} at ${host}`) ?? []
  const readers = derived.data?.topics.filter(({ sources }) => sources.some(({ name }) => name === topic.name)) ?? []
  const remove = async (): Promise<string> => {
    await api.call('DELETE /topics/:topic', { topic: topic.name })
    navigate(['topics'])
    return `Deleted ${topic.name}`
  }
  const description = isAttached
    ? 'Deletes the topic. The attached table is not changed.'
    : `Deletes the topic, all its records and its table. You can undelete it from the topic list until topic.delete.delay.ms has passed (default: 24 hours, or no undelete with an in-memory store).`
  return (
    <FormDialog
      title="Delete topic"
      description={description}
      action="Delete topic"
      confirmation={topic.name}
      isDestructive
      isBlocked={derived.isPending || creators.isPending}
      onSubmit={remove}
    >
      {clients.length > 0 && (
        <Notice tone="warning" title="These clients would create the topic again, empty:" details={clients.join('\n')}>
          Stop them first, or turn off automatic topic creation in them (<code>allowAutoTopicCreation: false</code> in kafkajs).
        </Notice>
      )}
      {readers.length > 0 && (
        <Notice tone="warning" title={`These derived topics read it, and will stop: ${readers.map(({ name }) => name).join(', ')}.`}>
          They keep their records. To run them again, undelete this topic or edit their queries.
        </Notice>
      )}
    </FormDialog>
  )
}
