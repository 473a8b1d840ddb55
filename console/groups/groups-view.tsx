import { Waypoints } from 'lucide-react'
import type { ReactNode } from 'react'
import type { GroupSummary } from '../../src/contract/groups.ts'
import { topicOfDerivedId } from '../../src/security/derived-clients.ts'
import { useApi } from '../lib/api.ts'
import { count, plural } from '../lib/format.ts'
import { href, useRoute } from '../lib/router.ts'
import { noAccessText, useSession } from '../lib/session.ts'
import { DataTable } from '../ui/data-table.tsx'
import type { Column } from '../ui/data-table.tsx'
import { Filter, ParamCheckbox, useFilter } from '../ui/fields.tsx'
import { Badge, Bar, Card, Page } from '../ui/layout.tsx'
import { Empty, Loaded } from '../ui/states.tsx'

export function GroupsView(): ReactNode {
  return (
    <Page title="Groups" lead="Consumer groups, share groups and streams groups, with their lag.">
      <GroupList />
    </Page>
  )
}

/** The groups in which derived topics keep their offsets. */
export const isInternal = ({ id }: GroupSummary): boolean => topicOfDerivedId(id) !== null

export const groupTitle = (id: string): string => (id.trim() === '' ? JSON.stringify(id) : id)

export function lagText({ lag, isAtLeast }: Pick<GroupSummary, 'lag' | 'isAtLeast'>): string {
  return isAtLeast === true && lag !== null ? `at least ${count(lag)}` : count(lag)
}

/** The lag of a full bar. A few records are no reason for one. */
export function lagScale(rows: readonly { lag: number | null }[]): number {
  return rows.reduce((most, { lag }) => Math.max(most, lag ?? 0), 1000)
}

export function GroupState({ state }: { state: string }): ReactNode {
  return (
    <Badge tone={state === 'Stable' ? 'good' : state === 'Empty' || state === 'Dead' ? 'plain' : 'warning'} hasDot>
      {state}
    </Badge>
  )
}

/** With `topic`, only its groups and their lag in it. */
export function GroupList({ topic }: { topic?: string }): ReactNode {
  const query = useApi('GET /groups', { topic }, { everyMs: 5000 })
  return (
    <Card>
      <Loaded query={query}>{({ groups }) => <GroupTable groups={groups} topic={topic} />}</Loaded>
    </Card>
  )
}

function GroupTable({ groups, topic }: { groups: readonly GroupSummary[]; topic: string | undefined }): ReactNode {
  const { params } = useRoute()
  const matches = useFilter()
  const listed = groups.filter(group => !isInternal(group) || params.has('internal'))
  const session = useSession()
  // With this right, Kafka lists all groups.
  const seesAll = session.clusterOperations.includes('DESCRIBE')
  const none = (
    <Empty icon={Waypoints} title={!seesAll ? 'No groups to show' : topic ? 'No groups consume this topic' : 'No groups yet'}>
      {seesAll ? 'A group appears when a consumer with a group id subscribes to a topic.' : noAccessText(session, 'groups')}
    </Empty>
  )
  if (groups.length === 0) return none
  return (
    <>
      <div className="toolbar">
        <Filter label="Filter groups" />
        {groups.some(isInternal) && <ParamCheckbox label="Internal groups" name="internal" />}
        <span className="muted end">{plural(listed.length, 'group')}</span>
      </div>
      <DataTable
        label="Groups"
        rows={listed.filter(group => matches(`${group.id} ${group.topics.join(' ')}`))}
        columns={groupColumns(lagScale(listed))}
        keyOf={({ id }) => id}
        empty={listed.length === 0 ? none : undefined}
        isInUrl
      />
    </>
  )
}

export function groupColumns(lagMax: number): Column<GroupSummary>[] {
  return [
    {
      title: 'Group',
      sortBy: ({ id }) => id,
      cell: ({ id }) => (
        <a className="name" href={href(['groups', id])}>
          {groupTitle(id)}
        </a>
      ),
    },
    { title: 'State', sortBy: ({ state }) => state, cell: ({ state }) => <GroupState state={state} /> },
    { title: 'Type', sortBy: ({ type }) => type, cell: ({ type }) => type },
    {
      title: 'Topics',
      cell: ({ topics }) => (
        <span className="muted name">
          {topics.slice(0, 3).join(', ')}
          {topics.length > 3 && ` and ${count(topics.length - 3)} more`}
        </span>
      ),
    },
    { title: 'Members', kind: 'number', sortBy: ({ members }) => members, cell: ({ members }) => count(members) },
    {
      title: 'Lag',
      isPinned: true,
      kind: 'number',
      sortBy: ({ lag }) => lag,
      cell: group => (
        <Bar value={group.lag ?? 0} max={lagMax} tone="warning">
          {lagText(group)}
        </Bar>
      ),
    },
  ]
}
