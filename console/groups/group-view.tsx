import { Eraser, History, SearchX, Trash2, UserRoundX, Waypoints } from 'lucide-react'
import type { ReactNode } from 'react'
import { deletedUnreadText } from '../../src/contract/group-texts.ts'
import type { GroupDetail, GroupMember, PartitionLag } from '../../src/contract/groups.ts'
import { api, hasStatus, useApi } from '../lib/api.ts'
import { count, duration, plural } from '../lib/format.ts'
import { href, navigate } from '../lib/router.ts'
import { consoleText } from '../lib/wording.ts'
import { DataTable } from '../ui/data-table.tsx'
import type { Column } from '../ui/data-table.tsx'
import { DialogButton, DialogMenu, FormDialog } from '../ui/dialogs.tsx'
import { SelectField } from '../ui/fields.tsx'
import type { Values } from '../ui/fields.tsx'
import { Bar, Card, Page, Stat, Stats } from '../ui/layout.tsx'
import { Empty, Loaded, Notice } from '../ui/states.tsx'
import { GroupState, groupTitle, lagScale, lagText } from './groups-view.tsx'
import { LagTrend } from './lag-trend.tsx'
import { ResetOffsets } from './reset-offsets.tsx'

const age = (seconds: number | null): string => duration(seconds === null ? null : seconds * 1000)

const missing = (
  <Empty icon={SearchX} title="Group not found" action={<a href="#/groups">View all groups</a>}>
    It may have been deleted, or its offsets may have expired.
  </Empty>
)

export function GroupView({ id }: { id: string }): ReactNode {
  const query = useApi('GET /groups/:group', { group: id }, { everyMs: 3000 })
  const data = hasStatus(query.error, 404) ? undefined : query.data
  return (
    <Page
      title={groupTitle(id)}
      parent={['Groups', '#/groups']}
      badges={data && <GroupState state={data.state} />}
      actions={data && <Actions group={data} />}
    >
      <Loaded query={query} missing={missing}>
        {group => (
          <>
            {group.causes?.map(({ topic, message, advice, isFault }) => (
              <Notice key={topic} tone={isFault === false ? 'plain' : 'warning'} title={message}>
                {consoleText(advice)}
              </Notice>
            ))}
            <DeletedUnread group={group} />
            <Stats>
              <Stat label="Lag" note={lagNote(group)}>
                {lagText(group)}
              </Stat>
              <Stat label="Behind by" note="Age of the oldest unconsumed record">
                {age(group.lagSeconds)}
              </Stat>
              <Stat label="Members" note={`${plural(group.partitions.length, 'partition')} in ${plural(group.topics.length, 'topic')}`}>
                {count(group.members.length)}
              </Stat>
              <Stat label="Type" note={group.assignor}>
                {group.type}
              </Stat>
            </Stats>
            <LagTrend group={group} />
            <Card title="Partitions">
              <DataTable
                label="Lag by partition"
                rows={group.partitions}
                columns={lagColumns(group)}
                keyOf={({ topic, partition }) => `${topic} ${partition}`}
                empty={<Empty icon={Waypoints} title="No offsets or assignments" />}
                isInUrl
              />
            </Card>
            <Card title="Members">
              <DataTable
                label="Members"
                rows={group.members}
                columns={memberColumns}
                keyOf={member => member.id}
                empty={<Empty icon={UserRoundX} title="No active members" />}
              />
            </Card>
          </>
        )}
      </Loaded>
    </Page>
  )
}

function DeletedUnread({ group: { deletedUnread = 0, partitions } }: { group: GroupDetail }): ReactNode {
  if (deletedUnread === 0) return null
  const { message, advice } = deletedUnreadText(deletedUnread)
  // Once the group has moved on, only their number is known.
  const ranges = partitions.flatMap(({ topic, partition, offset, startOffset }) =>
    offset !== null && startOffset !== null && offset < startOffset
      ? `${topic}, partition ${partition}: offsets ${offset} to ${startOffset - 1}`
      : [],
  )
  return (
    <Notice tone="warning" title={message} details={ranges.join('\n')}>
      {consoleText(advice)}
    </Notice>
  )
}

function lagNote({ partitions }: GroupDetail): string {
  const uncommitted = partitions.filter(({ offset, lag }) => offset === null && (lag ?? 0) > 0).length
  return uncommitted === 0 ? 'Unconsumed records' : `Includes ${plural(uncommitted, 'partition')} with no committed offset`
}

function lagColumns(group: GroupDetail): Column<PartitionLag>[] {
  const max = lagScale(group.partitions)
  const clients = new Map(group.members.map(({ id, clientId }) => [id, clientId || id]))
  return [
    {
      title: 'Topic',
      sortBy: ({ topic }) => topic,
      cell: ({ topic, partition, offset }) => (
        <a className="name" href={href(['topics', topic, 'messages'], { partition, offset })} title="View the next messages for this group">
          {topic}
        </a>
      ),
    },
    { title: 'Partition', kind: 'number', sortBy: ({ partition }) => partition, cell: ({ partition }) => partition },
    {
      title: 'Member',
      cell: ({ member }) => <span className="muted name">{member === null ? '–' : (clients.get(member) ?? member)}</span>,
    },
    { title: 'Committed offset', kind: 'number', cell: ({ offset }) => count(offset) },
    { title: 'End offset', kind: 'number', cell: ({ endOffset }) => count(endOffset) },
    { title: 'Behind by', kind: 'number', sortBy: ({ lagSeconds }) => lagSeconds, cell: ({ lagSeconds }) => age(lagSeconds) },
    {
      title: 'Lag',
      isPinned: true,
      kind: 'number',
      sortBy: ({ lag }) => lag,
      cell: ({ lag }) => (
        <Bar value={lag ?? 0} max={max} tone="warning">
          {count(lag)}
        </Bar>
      ),
    },
  ]
}

const memberColumns: readonly Column<GroupMember>[] = [
  {
    title: 'Client',
    sortBy: ({ clientId }) => clientId,
    cell: ({ clientId, id, instanceId }) => (
      <div className="name">
        {clientId}
        <p className="muted mono">{instanceId === null ? id : `${id} (${instanceId})`}</p>
      </div>
    ),
  },
  { title: 'Host', cell: ({ host }) => <span className="mono">{host.replace(/^\//, '')}</span> },
  {
    title: 'Assignment',
    cell: ({ assignment }) =>
      assignment.map(({ topic, partitions }) => (
        <p key={topic} className="name">
          {topic} <span className="muted">{partitions.toSorted((a, b) => a - b).join(', ')}</span>
        </p>
      )),
  },
]

function Actions({ group }: { group: GroupDetail }): ReactNode {
  const deleteOffsets = async (values: Values): Promise<string> => {
    await api.call('DELETE /groups/:group/topics/:topic', { group: group.id, topic: values.text('topic') })
    return `Deleted the offsets for ${values.text('topic')}`
  }
  const deleteGroup = async (): Promise<string> => {
    await api.call('DELETE /groups/:group', { group: group.id })
    navigate(['groups'])
    return 'Deleted the group'
  }
  const effect = 'Its consumers will fall back to auto.offset.reset, so they may reprocess or skip records. This cannot be undone.'
  const offsetsDialog = (
    <FormDialog
      title="Delete offsets"
      description={`Deletes the group’s committed offsets for one topic. ${effect}`}
      action="Delete offsets"
      isDestructive
      onSubmit={deleteOffsets}
    >
      <SelectField label="Topic" name="topic" options={group.topics} required />
    </FormDialog>
  )
  const groupDialog = (
    <FormDialog
      title="Delete group"
      description={`Deletes the group ${groupTitle(group.id)} and all of its committed offsets. ${effect}`}
      action="Delete group"
      isDestructive
      onSubmit={deleteGroup}
    />
  )
  return (
    <>
      <DialogButton label="Reset offsets" icon={History}>
        <ResetOffsets id={group.id} topics={group.topics} />
      </DialogButton>
      <DialogMenu
        entries={[
          { label: 'Delete offsets', icon: Eraser, isDestructive: true, dialog: offsetsDialog },
          { label: 'Delete group', icon: Trash2, isDestructive: true, dialog: groupDialog },
        ]}
      />
    </>
  )
}
