import { FileBraces } from 'lucide-react'
import type { ReactNode } from 'react'
import type { SubjectSummary } from '../../src/contract/schemas.ts'
import { useApi } from '../lib/api.ts'
import { count, plural } from '../lib/format.ts'
import { href } from '../lib/router.ts'
import { PagedTable, usePaged } from '../ui/data-table.tsx'
import type { Column } from '../ui/data-table.tsx'
import { Filter, useFilter } from '../ui/fields.tsx'
import { Badge, Card, Page } from '../ui/layout.tsx'
import { Empty, Failure, Loaded } from '../ui/states.tsx'
import { typeNames } from './names.ts'
import { RegisterButton } from './register-schema.tsx'

export function SubjectsView(): ReactNode {
  const query = useApi('GET /subjects', {}, { everyMs: 10_000 })
  return (
    <Page
      title="Schemas"
      badges={query.data?.isExternal && <Badge>External registry</Badge>}
      lead="Schema registry subjects and their latest versions."
      actions={<RegisterButton />}
    >
      <Card>
        <Loaded query={query}>
          {({ subjects, isExternal }) =>
            subjects.length > 0 ? (
              <SubjectTable subjects={subjects} />
            ) : (
              <Empty icon={FileBraces} title="No schemas yet">
                {isExternal ? (
                  'The external registry has no subjects that you are authorized to view.'
                ) : (
                  <>
                    Register one here, or configure a serializer with{' '}
                    <code>schema.registry.url={new URL('.', location.href).href.replace(/\/$/, '')}</code>.
                  </>
                )}
              </Empty>
            )
          }
        </Loaded>
      </Card>
    </Page>
  )
}

/** The subjects that serializers name after the topic, and the one in its configs. */
export function TopicSubjects({ topic }: { topic: string }): ReactNode {
  const query = useApi('GET /subjects', {}, { everyMs: 10_000 })
  const named = useApi('GET /topics/:topic/subject', { topic }).data?.subject
  // After the topic comes `key`, `value`, or the full name of a record.
  const isOwn = (name: string): boolean =>
    name === named || (name.startsWith(`${topic}-`) && /^(key|value|\w+(\.\w+)+)$/.test(name.slice(topic.length + 1)))
  return (
    <Card>
      <Loaded query={query}>
        {({ subjects }) =>
          subjects.some(isOwn) ? (
            <SubjectTable subjects={subjects.filter(isOwn)} />
          ) : (
            <Empty icon={FileBraces} title="No schemas for this topic" action={<RegisterButton subject={`${topic}-value`} />}>
              Serializers register their schemas under the subjects <code>{topic}-key</code> and <code>{topic}-value</code>.
            </Empty>
          )
        }
      </Loaded>
    </Card>
  )
}

const nameColumn: Column<string> = {
  title: 'Subject',
  sortBy: name => name,
  cell: name => (
    <a className="name" href={href(['schemas', name])}>
      {name}
    </a>
  ),
}

/** Only the subjects of the page are summarized, because an external registry needs two requests for each. */
function SubjectTable({ subjects }: { subjects: readonly string[] }): ReactNode {
  const rows = subjects.filter(useFilter())
  const paged = usePaged({ rows, columns: [nameColumn], isInUrl: true })
  const query = useApi('POST /subject-summaries', { subjects: [...paged.shown] }, { everyMs: 30_000, enabled: rows.length > 0 })
  const summaries = new Map(query.data?.subjects.map(summary => [summary.name, summary]))
  const cell = (show: (summary: SubjectSummary) => ReactNode) => (name: string) => summaries.has(name) && show(summaries.get(name)!)
  const columns: Column<string>[] = [
    nameColumn,
    { title: 'Format', cell: cell(({ type }) => typeNames[type]) },
    { title: 'Compatibility', cell: cell(({ compatibility }) => (compatibility === null ? '–' : <Badge>{compatibility}</Badge>)) },
    { title: 'Version', kind: 'number', cell: cell(({ version }) => version) },
    { title: 'Id', kind: 'number', cell: cell(({ id }) => <span className="muted">{id ?? '–'}</span>) },
  ]
  return (
    <>
      <div className="toolbar">
        <Filter label="Filter subjects" />
        <span className="muted end">
          {rows.length < subjects.length && `${count(rows.length)} of `}
          {plural(subjects.length, 'subject')}
        </span>
      </div>
      {query.error && <Failure error={query.error} retry={query.refetch} />}
      <PagedTable label="Subjects" rows={rows} columns={columns} keyOf={name => name} paged={paged} />
    </>
  )
}
