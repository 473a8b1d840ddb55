import { KeyRound, Plus, Trash2, UserRound } from 'lucide-react'
import type { ReactNode } from 'react'
import type { Output } from '../../src/http/api/contract/routes.ts'
import { api, useApi } from '../lib/api.ts'
import { href } from '../lib/router.ts'
import { DataTable } from '../ui/data-table.tsx'
import type { Column } from '../ui/data-table.tsx'
import { DialogButton, FormDialog } from '../ui/dialogs.tsx'
import { Filter, TextField, useFilter } from '../ui/fields.tsx'
import type { Values } from '../ui/fields.tsx'
import { Card, Page } from '../ui/layout.tsx'
import { Empty, Loaded } from '../ui/states.tsx'

const columns: readonly Column<Output<'GET /users'>['users'][number]>[] = [
  { title: 'User', sortBy: ({ name }) => name, cell: ({ name }) => <strong className="name">{name}</strong> },
  { title: 'Mechanisms', cell: ({ mechanisms }) => <span className="muted">{mechanisms.join(', ')}</span> },
  {
    title: 'Actions',
    kind: 'actions',
    cell: ({ name }) => (
      <>
        <a className="quiet" href={href(['acls'], { q: `User:${name}` })} aria-label={`ACLs for ${name}`}>
          ACLs
        </a>
        <DialogButton label={`Change the password for ${name}`} icon={KeyRound} kind="icon">
          <SetUser name={name} />
        </DialogButton>
        <DialogButton label={`Delete ${name}`} icon={Trash2} kind="icon">
          <DeleteUser name={name} />
        </DialogButton>
      </>
    ),
  },
]

export function UsersView(): ReactNode {
  const query = useApi('GET /users', {})
  const matches = useFilter()
  const create = (
    <DialogButton label="Create user" icon={Plus} kind="primary">
      <SetUser />
    </DialogButton>
  )
  return (
    <Page title="Users" lead="Users authenticate with SASL, and can sign in to this console if http.auth is basic." actions={create}>
      <Card>
        <Loaded query={query}>
          {({ users }) =>
            users.length === 0 ? (
              <Empty icon={UserRound} title="No users stored in the cluster">
                Users defined in the sasl.users setting are not listed here.
              </Empty>
            ) : (
              <>
                <div className="toolbar">
                  <Filter label="Filter users" />
                </div>
                <DataTable
                  label="Users"
                  rows={users.filter(({ name }) => matches(name))}
                  columns={columns}
                  keyOf={({ name }) => name}
                  isInUrl
                />
              </>
            )
          }
        </Loaded>
      </Card>
    </Page>
  )
}

function SetUser({ name }: { name?: string }): ReactNode {
  const save = async (values: Values): Promise<string> => {
    const user = name ?? values.text('user')
    // The route would replace the password.
    if (name === undefined && (await api.call('GET /users', {})).users.some(other => other.name === user)) {
      throw new Error('This user already exists. You can change the password from the user list.')
    }
    await api.call('PUT /users/:user', { user, password: values.text('password') })
    return name === undefined ? `Created ${user}` : `Changed the password for ${user}`
  }
  return (
    <FormDialog title={name === undefined ? 'Create a user' : `Change the password for ${name}`} action="Save" onSubmit={save}>
      {name === undefined && <TextField label="Name" name="user" required />}
      <TextField label="Password" name="password" type="password" autoComplete="new-password" maxLength={1000} required />
    </FormDialog>
  )
}

function DeleteUser({ name }: { name: string }): ReactNode {
  const remove = async (): Promise<string> => {
    const { warnings } = await api.call('DELETE /users/:user', { user: name })
    return [`Deleted ${name}`, ...warnings].join('. ')
  }
  const description = `${name} will no longer be able to sign in. The user’s ACLs and quotas are not deleted.`
  return <FormDialog title="Delete user" description={description} action="Delete user" isDestructive onSubmit={remove} />
}
