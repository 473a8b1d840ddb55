/** The groups that are furthest behind. A cluster can be healthy while its consumers fall back. */
import type { ReactNode } from 'react'
import type { GroupSummary } from '../../src/contract/groups.ts'
import { groupColumns, isInternal, lagScale } from '../groups/groups-view.tsx'
import { useApi } from '../lib/api.ts'
import { count, duration } from '../lib/format.ts'
import { DataTable } from '../ui/data-table.tsx'
import type { Column } from '../ui/data-table.tsx'
import { Card } from '../ui/layout.tsx'
import { Loaded } from '../ui/states.tsx'

const SHOWN = 5
/** The age of a group's next record may need a read of the store. */
const EVERY_MS = 15_000

const behind: Column<GroupSummary> = { title: 'Behind by', kind: 'number', cell: group => <Age group={group} /> }

/** Counts the groups that the page of groups lists. `all` also counts the internal ones, and those that the user may not see. */
export function GroupCount({ all }: { all: number }): ReactNode {
  const { data } = useApi('GET /groups', {}, { everyMs: EVERY_MS, enabled: all > 0 })
  return count(all === 0 ? 0 : (data?.groups.filter(group => !isInternal(group)).length ?? null))
}

export function LargestLags(): ReactNode {
  const query = useApi('GET /groups', {}, { everyMs: EVERY_MS })
  const groups = query.data?.groups.filter(group => group.lag !== null && !isInternal(group))
  if (groups?.length === 0) return null
  // Abandoned groups have the largest lags, and must not hide one that is falling back.
  const rank = ({ members, lag }: GroupSummary): number => Number(members > 0 && lag! > 0)
  const rows = groups?.toSorted((a, b) => rank(b) - rank(a) || b.lag! - a.lag!).slice(0, SHOWN) ?? []
  const columns = groupColumns(lagScale(rows)).toSpliced(-1, 0, behind)
  return (
    <Card
      title="Highest consumer lag"
      note="Lagging groups with active members are listed first"
      actions={<a href="#/groups?sort=-lag">All groups</a>}
    >
      <Loaded query={query}>{() => <DataTable label="Highest consumer lag" rows={rows} columns={columns} keyOf={({ id }) => id} />}</Loaded>
    </Card>
  )
}

function Age({ group: { id, lag } }: { group: GroupSummary }): ReactNode {
  const { data } = useApi('GET /groups/:group', { group: id }, { everyMs: EVERY_MS, enabled: lag !== 0 })
  const seconds = lag === 0 ? 0 : (data?.lagSeconds ?? null)
  return duration(seconds && seconds * 1000)
}
