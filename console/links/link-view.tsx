import { ArrowUpFromLine, Cable, Pause, Play, RotateCw, Trash2 } from 'lucide-react'
import type { ReactNode } from 'react'
import { promotionWarnings, readinessText } from '../../src/contract/link-texts.ts'
import type { LinkStatus } from '../../src/contract/links.ts'
import { api, useApi } from '../lib/api.ts'
import { ago, count, sentence } from '../lib/format.ts'
import { href } from '../lib/router.ts'
import { DataTable } from '../ui/data-table.tsx'
import type { Column } from '../ui/data-table.tsx'
import { DialogButton, FormDialog } from '../ui/dialogs.tsx'
import { Checkbox } from '../ui/fields.tsx'
import type { Values } from '../ui/fields.tsx'
import { Badge, Card, Page } from '../ui/layout.tsx'
import { Empty, Loaded, Notice } from '../ui/states.tsx'
import type { Outcome } from '../ui/toasts.tsx'
import { LinkBadge } from './links-view.tsx'

interface OfMirror {
  readonly link: string
  readonly topic: string
}

const groupColumns: readonly Column<LinkStatus['copiedGroups'][number]>[] = [
  {
    title: 'Group',
    cell: ({ name }) => (
      <a className="name" href={href(['groups', name])}>
        {name}
      </a>
    ),
  },
  { title: 'State at source', cell: ({ sourceState }) => sourceState },
  { title: 'Topics', cell: ({ topics }) => topics.join(', ') },
]

function applicationColumns(link: string): Column<LinkStatus['applications'][number]>[] {
  return [
    { title: 'Application', cell: ({ name }) => name },
    { title: 'Type', cell: ({ kind }) => kind },
    { title: 'State', cell: one => (one.isReady ? <Badge tone="good">{readinessText(one)}</Badge> : readinessText(one)) },
    { title: 'Topics', cell: ({ topics }) => topics.join(', ') },
    {
      title: 'Actions',
      kind: 'actions',
      cell: ({ name, missing }) =>
        missing.length > 0 && (
          <DialogButton label={`Mirror all topics used by ${name}`} icon={Cable} kind="icon">
            <AddApplication link={link} name={name} />
          </DialogButton>
        ),
    },
  ]
}

function mirrorColumns(link: string): Column<LinkStatus['mirrors'][number]>[] {
  return [
    {
      title: 'Topic',
      sortBy: ({ name }) => name,
      cell: ({ name, state }) =>
        state === 'skipped' ? (
          name
        ) : (
          <a className="name" href={href(['topics', name])}>
            {name}
          </a>
        ),
    },
    { title: 'State', cell: ({ state, problem }) => <Badge tone={problem === null ? 'plain' : 'danger'}>{state}</Badge> },
    { title: 'Lag', kind: 'number', sortBy: ({ lag }) => lag ?? -1, cell: ({ lag }) => count(lag) },
    { title: 'Last write at source', cell: ({ lastWriteAt }) => ago(lastWriteAt) },
    { title: 'Problem', cell: ({ problem }) => problem && sentence(problem) },
    {
      title: 'Actions',
      kind: 'actions',
      cell: ({ name, state }) => (
        <>
          {state === 'stopped' && (
            <DialogButton label={`Restart ${name}`} icon={RotateCw} kind="icon">
              <Restart link={link} topic={name} />
            </DialogButton>
          )}
          {state !== 'promoted' && state !== 'skipped' && (
            <DialogButton label={`Promote ${name}`} icon={ArrowUpFromLine} kind="icon">
              <Promote link={link} topic={name} />
            </DialogButton>
          )}
        </>
      ),
    },
  ]
}

export function LinkView({ name }: { name: string }): ReactNode {
  const query = useApi('GET /links/:link', { link: name }, { everyMs: 3000 })
  const link = query.error === null ? query.data : undefined
  const actions = link && (
    <>
      <DialogButton label={link.paused ? 'Resume' : 'Pause'} icon={link.paused ? Play : Pause}>
        <SetPaused link={name} paused={!link.paused} />
      </DialogButton>
      <DialogButton label="Delete" icon={Trash2}>
        <DeleteLink link={name} />
      </DialogButton>
    </>
  )
  const schemas = link?.schemaRegistry ? `, and schemas from ${link.schemaRegistry}` : ''
  const lead =
    link &&
    `Mirrors topics matching ${link.topics} from ${link.bootstrap}${schemas}. Produce requests are ${link.forward ? 'forwarded to the source' : 'rejected'}.`
  return (
    <Page title={name} parent={['Links', href(['links'])]} badges={link && <LinkBadge link={link} />} lead={lead} actions={actions}>
      <Loaded query={query} missing={<Empty icon={Cable} title="Link not found" />}>
        {({ problem, mirrors, copiedGroups, copiedSchemas, applications, warnings }) => (
          <>
            {problem !== null && <Notice tone="danger" title={sentence(problem)} />}
            {copiedSchemas?.warnings.map(warning => (
              <Notice key={warning} tone="warning" title={warning} />
            ))}
            {warnings.map(({ topic, message }) => (
              <Notice key={topic} tone="warning" title={sentence(message)} />
            ))}
            <Card title="Mirrors">
              <DataTable label="Mirrors" rows={mirrors} columns={mirrorColumns(name)} keyOf={mirror => mirror.name} isInUrl />
            </Card>
            {applications.length > 0 && (
              <Card title="Applications">
                <DataTable label="Applications" rows={applications} columns={applicationColumns(name)} keyOf={one => one.name} />
              </Card>
            )}
            {copiedGroups.length > 0 && (
              <Card title="Groups">
                <DataTable label="Groups" rows={copiedGroups} columns={groupColumns} keyOf={group => group.name} />
              </Card>
            )}
          </>
        )}
      </Loaded>
    </Page>
  )
}

function Promote({ link, topic }: OfMirror): ReactNode {
  const promote = async (values: Values): Promise<Outcome> => {
    const force = values.optional('force') !== undefined
    const { topics } = await api.call('POST /links/:link/promote', { link, topics: [topic], force })
    return { title: `Promoted ${topic}`, warnings: topics.flatMap(promotionWarnings) }
  }
  const description = 'The mirror becomes a regular topic. Its clients cannot switch back to the source cluster afterwards.'
  return (
    <FormDialog title="Promote topic" description={description} action="Promote" confirmation={topic} isDestructive onSubmit={promote}>
      <Checkbox
        label="Force: promote even if the source is unreachable, is ahead or has other producers, or if some of an application’s topics would stay behind"
        name="force"
      />
    </FormDialog>
  )
}

function AddApplication({ link, name }: { link: string; name: string }): ReactNode {
  const add = async (): Promise<string> => {
    await api.call('PATCH /links/:link', { link, applications: [name] })
    return `Added all topics used by ${name} to the link`
  }
  return (
    <FormDialog
      title="Add application to link"
      description="Creates mirrors for the application’s topics that are not mirrored yet."
      action="Add topics"
      onSubmit={add}
    />
  )
}

function Restart({ link, topic }: OfMirror): ReactNode {
  const restart = async (values: Values): Promise<string> => {
    await api.call('POST /links/:link/restart', { link, topics: [topic], skipLost: values.optional('skipLost') !== undefined })
    return `Restarted ${topic}`
  }
  return (
    <FormDialog
      title="Restart mirror"
      description="The mirror will stop again unless the cause has been fixed."
      action="Restart"
      onSubmit={restart}
    >
      <Checkbox label="Skip records that were deleted at the source or cannot be copied" name="skipLost" />
    </FormDialog>
  )
}

function SetPaused({ link, paused }: { link: string; paused: boolean }): ReactNode {
  const change = async (): Promise<string> => {
    await api.call('PATCH /links/:link', { link, paused })
    return `${paused ? 'Paused' : 'Resumed'} ${link}`
  }
  const action = paused ? 'Pause link' : 'Resume link'
  const description = paused
    ? 'Nothing is copied while the link is paused. A mirror stops if the source deletes records before they are copied.'
    : 'The mirrors resume where they left off.'
  return <FormDialog title={action} description={description} action={action} onSubmit={change} />
}

function DeleteLink({ link }: { link: string }): ReactNode {
  const remove = async (values: Values): Promise<Outcome> => {
    const { promoted } = await api.call('DELETE /links/:link', { link, force: values.optional('force') !== undefined })
    location.hash = href(['links'])
    const warnings = promoted.flatMap(topic => promotionWarnings(topic).map(warning => `Topic ${topic.name}: ${warning}`))
    return { title: `Deleted ${link}`, warnings }
  }
  return (
    <FormDialog
      title="Delete link"
      description="The link is deleted, but its topics are kept."
      action="Delete link"
      confirmation={link}
      isDestructive
      onSubmit={remove}
    >
      <Checkbox label="Force-promote the remaining mirrors" name="force" />
    </FormDialog>
  )
}
