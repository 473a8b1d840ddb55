import { Eraser, SearchX, Send, Split, SquareTerminal, Trash2 } from 'lucide-react'
import type { ReactNode } from 'react'
import type { TopicDetail } from '../../src/contract/topics.ts'
import { GroupList } from '../groups/groups-view.tsx'
import { hasStatus, useApi } from '../lib/api.ts'
import { plural } from '../lib/format.ts'
import { href } from '../lib/router.ts'
import { MessagesTab } from '../messages/messages-tab.tsx'
import { Produce } from '../messages/produce.tsx'
import { TopicSubjects } from '../schemas/subjects-view.tsx'
import { TableTab } from '../table/table-tab.tsx'
import { DialogButton, DialogMenu } from '../ui/dialogs.tsx'
import { Badge, Page, TabLinks } from '../ui/layout.tsx'
import { Empty, Loaded, Notice } from '../ui/states.tsx'
import { ConfigsTab } from './configs-tab.tsx'
import { Derivation } from './derivation.tsx'
import { FailuresTab } from './failures-tab.tsx'
import { PartitionsTab } from './partitions-tab.tsx'
import { AddPartitions, DeleteRecords, DeleteTopic } from './topic-changes.tsx'
import { useFigures } from './use-figures.ts'

interface Tab {
  readonly path: string
  readonly label: string
  readonly content: (topic: TopicDetail) => ReactNode
}

const commonTabs: readonly Tab[] = [
  { path: 'messages', label: 'Messages', content: topic => <MessagesTab topic={topic} /> },
  { path: 'table', label: 'Table', content: topic => <TableTab topic={topic} /> },
  { path: 'schemas', label: 'Schemas', content: topic => <TopicSubjects topic={topic.name} /> },
  { path: 'partitions', label: 'Partitions', content: topic => <PartitionsTab topic={topic} /> },
  { path: 'groups', label: 'Groups', content: topic => <GroupList topic={topic.name} /> },
  { path: 'configs', label: 'Configs', content: topic => <ConfigsTab topic={topic.name} /> },
]

const missing = (
  <Empty icon={SearchX} title="Topic not found" action={<a href="#/topics">View all topics</a>}>
    It may have been deleted. Topic names are case-sensitive.
  </Empty>
)

export function TopicView({ name, tab }: { name: string; tab: string }): ReactNode {
  const query = useApi('GET /topics/:topic', { topic: name }, { everyMs: 3000 })
  const data = hasStatus(query.error, 404) ? undefined : query.data
  const derived = useApi('GET /derived-topics', { topic: name }, { everyMs: 3000, enabled: data !== undefined }).data?.topics[0]
  // The offsets of a topic also count the markers of transactions, and the records that compaction has removed.
  const records = useFigures([name]).data?.get(name)?.records
  // The list is read again when it has grown.
  const failures: Tab = { path: 'failures', label: 'Failed records', content: () => <FailuresTab key={derived?.failed} topic={name} /> }
  const tabs = derived !== undefined || tab === 'failures' ? [...commonTabs, failures] : commonTabs
  const links = tabs.map(({ path, label }) => ({ label, href: href(['topics', name, path]), isCurrent: path === tab }))
  return (
    <Page
      title={name}
      parent={['Topics', '#/topics']}
      badges={data?.isInternal && <Badge>Internal</Badge>}
      lead={data && `${records === undefined ? '' : `${plural(records, 'record')} in `}${plural(data.partitions.length, 'partition')}`}
      actions={data && !data.isInternal && <Actions topic={data} isDerived={derived !== undefined} />}
    >
      <Loaded query={query} missing={missing}>
        {topic => (
          <>
            {derived && <Derivation derived={derived} />}
            <TabLinks label="Topic" links={links} />
            {tabs.find(({ path }) => path === tab)?.content(topic) ?? <Notice title="This tab does not exist." />}
          </>
        )}
      </Loaded>
    </Page>
  )
}

function Actions({ topic, isDerived }: { topic: TopicDetail; isDerived: boolean }): ReactNode {
  return (
    <>
      <a className="button" href={href(['sql'], { topic: topic.name })}>
        <SquareTerminal /> Query
      </a>
      {!isDerived && (
        <DialogButton label="Produce" icon={Send} kind="primary">
          <Produce topic={topic} />
        </DialogButton>
      )}
      <DialogMenu
        entries={[
          { label: 'Add partitions', icon: Split, dialog: <AddPartitions topic={topic} /> },
          { label: 'Delete records', icon: Eraser, isDestructive: true, dialog: <DeleteRecords topic={topic} /> },
          { label: 'Delete topic', icon: Trash2, isDestructive: true, dialog: <DeleteTopic topic={topic} /> },
        ]}
      />
    </>
  )
}
