import { Cable, Plus } from 'lucide-react'
import type { ReactNode } from 'react'
import type { LinkStatus } from '../../src/contract/links.ts'
import { api, useApi } from '../lib/api.ts'
import { count, sum } from '../lib/format.ts'
import { href } from '../lib/router.ts'
import { DataTable } from '../ui/data-table.tsx'
import type { Column } from '../ui/data-table.tsx'
import { DialogButton, FormDialog } from '../ui/dialogs.tsx'
import { Checkbox, TextField } from '../ui/fields.tsx'
import type { Values } from '../ui/fields.tsx'
import { Badge, Card, Page } from '../ui/layout.tsx'
import { Empty, Loaded } from '../ui/states.tsx'

const mirrorsOf = ({ mirrors }: LinkStatus): LinkStatus['mirrors'] =>
  mirrors.filter(({ state }) => state !== 'promoted' && state !== 'skipped')

const columns: readonly Column<LinkStatus>[] = [
  {
    title: 'Link',
    cell: ({ name }) => (
      <a className="name" href={href(['links', name])}>
        {name}
      </a>
    ),
  },
  { title: 'Source', cell: ({ bootstrap }) => bootstrap },
  { title: 'State', cell: link => <LinkBadge link={link} /> },
  { title: 'Mirrors', kind: 'number', cell: link => count(mirrorsOf(link).length) },
  {
    title: 'Lag',
    kind: 'number',
    cell: link => count(mirrorsOf(link).some(({ lag }) => lag === null) ? null : sum(link.mirrors, ({ lag }) => lag ?? 0)),
  },
]

export function LinksView(): ReactNode {
  const query = useApi('GET /links', {}, { everyMs: 5000 })
  const create = (
    <DialogButton label="Create link" icon={Plus} kind="primary">
      <CreateLink />
    </DialogButton>
  )
  return (
    <Page title="Links" lead="Links mirror topics from another Kafka cluster and preserve their offsets." actions={create}>
      <Card>
        <Loaded query={query}>
          {({ links }) =>
            links.length === 0 ? (
              <Empty icon={Cable} title="No links yet">
                A link mirrors topics from your Kafka cluster into tables, so you can migrate their clients when you are ready.
              </Empty>
            ) : (
              <DataTable label="Links" rows={links} columns={columns} keyOf={({ name }) => name} />
            )
          }
        </Loaded>
      </Card>
    </Page>
  )
}

export function LinkBadge({ link }: { link: LinkStatus }): ReactNode {
  const hasProblem = link.problem !== null || link.mirrors.some(({ problem, state }) => problem !== null && state !== 'paused')
  return (
    <Badge tone={hasProblem ? 'danger' : link.paused ? 'plain' : 'good'} hasDot>
      {hasProblem ? 'Has problems' : link.paused ? 'Paused' : 'Running'}
    </Badge>
  )
}

function CreateLink(): ReactNode {
  const create = async (values: Values): Promise<string> => {
    const { name } = await api.call('POST /links', {
      name: values.text('name'),
      bootstrap: values.text('bootstrap'),
      topics: values.optional('topics'),
      applications: values
        .optional('applications')
        ?.split(',')
        .map(one => one.trim()),
      groups: values.text('groups'),
      commandConfig: values.optional('commandConfig'),
      schemaRegistry: values.optional('schemaRegistry'),
      forward: values.optional('forward') !== undefined,
    })
    return `Created ${name}`
  }
  return (
    <FormDialog title="Create a link" action="Create" onSubmit={create}>
      <TextField label="Name" name="name" required />
      <TextField label="Source bootstrap servers" name="bootstrap" placeholder="kafka:9092" required />
      <TextField label="Topics" name="topics" hint="Comma-separated regular expressions." defaultValue=".*" />
      <TextField
        label="Applications"
        name="applications"
        hint="Comma-separated group ids. All topics that these applications use are mirrored too."
      />
      <TextField
        label="Groups"
        name="groups"
        hint="Groups whose offsets are copied, as comma-separated regular expressions."
        defaultValue=".*"
      />
      <TextField
        label="Client config file (TLS and SASL)"
        name="commandConfig"
        hint="Name of a .properties file that exists in link.config.dir on every broker."
      />
      <TextField
        label="Schema registry"
        name="schemaRegistry"
        hint="URL of the registry to copy schemas from. Default: schema.registry.url in the client config file."
      />
      <Checkbox label="Forward produce requests to the source cluster" name="forward" defaultChecked />
    </FormDialog>
  )
}
