import { Equal, SearchX } from 'lucide-react'
import { useState } from 'react'
import type { ReactNode } from 'react'
import type { Output } from '../../src/contract/routes.ts'
import { hasStatus, useApi } from '../lib/api.ts'
import { count, plural } from '../lib/format.ts'
import { href, numberParam, setParams, useRoute } from '../lib/router.ts'
import { Select } from '../ui/fields.tsx'
import { Badge, Card, Page, Stat, Stats } from '../ui/layout.tsx'
import { Empty, Loaded } from '../ui/states.tsx'
import { meaningOf, typeNames } from './names.ts'
import { RegisterButton } from './register-schema.tsx'
import { Changes, SchemaText } from './schema-lines.tsx'
import { References, SchemaButtons, VersionLinks } from './schema-parts.tsx'

type Subject = Output<'GET /subjects/:subject'>

const versionsPerStep = 200

const missing = (
  <Empty icon={SearchX} title="Subject not found" action={<a href="#/schemas">View all schemas</a>}>
    It may have been deleted. Subject names are case-sensitive.
  </Empty>
)

export function SubjectView({ name }: { name: string }): ReactNode {
  const query = useApi('GET /subjects/:subject', { subject: name }, { everyMs: 10_000 })
  const data = hasStatus(query.error, 404) ? undefined : query.data
  return (
    <Page title={name} parent={['Schemas', '#/schemas']} actions={data && <RegisterButton subject={name} type={data.type} />}>
      <Loaded query={query} missing={missing}>
        {subject => (
          <div className="subject">
            <Summary subject={subject} />
          </div>
        )}
      </Loaded>
      {data && <Versions subject={data} />}
    </Page>
  )
}

function Summary({ subject: { type, version, versions, compatibility, topic } }: { subject: Subject }): ReactNode {
  return (
    <Stats>
      <Stat label="Format">{typeNames[type]}</Stat>
      <Stat label="Latest version" note={`${plural(versions.length, 'version')} in total`}>
        {version}
      </Stat>
      <Stat label="Compatibility" note={meaningOf(compatibility)}>
        <span className="level">{compatibility?.replace('_', ' ').toLowerCase() ?? '–'}</span>
      </Stat>
      <Stat label="Topic" note={topic === null ? 'No matching topic' : <a href={href(['topics', topic])}>View messages</a>}>
        <span className="name">{topic ?? '–'}</span>
      </Stat>
    </Stats>
  )
}

function Versions({ subject: { name, versions, version: latest } }: { subject: Subject }): ReactNode {
  const { params } = useRoute()
  const version = numberParam(params, 'version') ?? latest
  const from = numberParam(params, 'from')
  const query = useApi('GET /subjects/:subject/versions/:version', { subject: name, version })
  const schema = query.data
  const [listed, setListed] = useState(versionsPerStep)
  const newest = [...new Set([...versions.slice(-listed), version])].toSorted((a, b) => b - a)
  const baseOf = (to: number): number | undefined => versions.findLast(other => other < to) ?? versions.find(other => other > to)
  const base = baseOf(version)
  const others = [...new Set([...newest, from ?? version])].filter(other => other !== version)
  return (
    <>
      <Card>
        <div className="versions">
          <nav aria-label="Versions">
            {newest.map(one => (
              <a
                key={one}
                href={href(['schemas', name], { version: one, from: from && baseOf(one) })}
                aria-current={one === version ? 'page' : undefined}
              >
                Version {one} {one === latest && <span className="muted">latest</span>}
              </a>
            ))}
            {versions.length > listed && (
              <button type="button" className="button" onClick={() => setListed(listed * 3)}>
                {count(versions.length - listed)} more
              </button>
            )}
          </nav>
          <div>
            <div className="toolbar">
              <span className="segments" role="group" aria-label="View">
                <button type="button" aria-pressed={from === undefined} onClick={() => setParams({ from: null }, 'push')}>
                  Schema
                </button>
                <button
                  type="button"
                  aria-pressed={from !== undefined}
                  disabled={base === undefined}
                  onClick={() => setParams({ version, from: base }, 'push')}
                >
                  Changes
                </button>
              </span>
              {from !== undefined && (
                <Select
                  aria-label="Compared with"
                  value={from}
                  options={others.map(other => [String(other), `From version ${other}`] as const)}
                  onChange={event => setParams({ from: event.target.value })}
                />
              )}
              {schema && (
                <span className="row end">
                  {schema.isDeleted && <Badge tone="warning">Deleted</Badge>}
                  <span className="muted" title={schema.guid === null ? undefined : `GUID ${schema.guid}`}>
                    Id {schema.id ?? '–'}
                  </span>
                  <SchemaButtons schema={schema} file={`${name}-${version}`} />
                </span>
              )}
            </div>
            {from === undefined ? (
              <Loaded query={query}>{({ text }) => <SchemaText key={version} text={text} />}</Loaded>
            ) : (
              <Comparison key={`${from}-${version}`} subject={name} from={from} to={version} />
            )}
          </div>
        </div>
      </Card>
      {schema && (
        <div className="columns">
          <References schema={schema} />
          <VersionLinks title="Referenced by" note="Schemas that reference this schema." rows={schema.referrers} />
          <VersionLinks
            title="Same schema"
            note="Other subjects with the same schema id."
            rows={schema.uses.filter(use => use.subject !== name)}
          />
        </div>
      )}
    </>
  )
}

function Comparison(input: { subject: string; from: number; to: number }): ReactNode {
  return (
    <Loaded query={useApi('GET /subjects/:subject/changes', input)}>
      {({ hunks }) =>
        hunks.length > 0 ? (
          <Changes hunks={hunks} />
        ) : (
          <Empty icon={Equal} title="These versions have identical schema text">
            Their metadata or rules may differ.
          </Empty>
        )
      }
    </Loaded>
  )
}
