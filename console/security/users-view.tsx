import { KeyRound, Plus, Trash2, UserRound } from 'lucide-react'
import type { ReactNode } from 'react'
import type { Output } from '../../src/contract/routes.ts'
import { api, useApi } from '../lib/api.ts'
import { href } from '../lib/router.ts'
import { useSession } from '../lib/session.ts'
import { DataTable } from '../ui/data-table.tsx'
import type { Column } from '../ui/data-table.tsx'
import { DialogButton, FormDialog } from '../ui/dialogs.tsx'
import { Filter, TextField, useFilter } from '../ui/fields.tsx'
import type { Values } from '../ui/fields.tsx'
import { Card, Page } from '../ui/layout.tsx'
import { Empty, Loaded, Notice } from '../ui/states.tsx'
import type { Outcome } from '../ui/toasts.tsx'

const columns: readonly Column<Output<'GET /users'>['users'][number]>[] = [
  { title: 'User', sortBy: ({ name }) => name, cell: ({ name }) => <strong className="name">{name}</strong> },
  { title: 'Mechanisms', cell: ({ mechanisms }) => <span className="muted">{mechanisms.join(', ')}</span> },
  {
    title: 'Actions',
    kind: 'actions',
    cell: ({ name }) => (
      <>
        <a className="quiet" href={href(['acls'], { principal: `User:${name}` })} aria-label={`ACLs for ${name}`}>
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
  const create = useSession().clusterOperations.includes('ALTER') && (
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

function useIsOwn(name: string | undefined): boolean {
  const { principal, authentication } = useSession()
  return authentication === 'basic' && principal === `User:${name}`
}

function SetUser({ name }: { name?: string }): ReactNode {
  const isOwn = useIsOwn(name)
  const save = async (values: Values): Promise<string> => {
    const user = name ?? values.text('user')
    // The route would replace the password.
    if (name === undefined && (await api.call('GET /users', {})).users.some(other => other.name === user)) {
      throw new Error('This user already exists. You can change the password from the user list.')
    }
    await api.call('PUT /users/:user', { user, password: values.exact('password') })
    return name === undefined ? `Created ${user}` : `Changed the password for ${user}`
  }
  return (
    <FormDialog
      title={name === undefined ? 'Create a user' : `Change the password for ${name}`}
      description={name !== undefined && 'Clients that use the old password are disconnected.'}
      action="Save"
      onSubmit={save}
    >
      {isOwn && (
        <Notice tone="warning" title="This is your own account. You will be signed out, and can sign in again with the new password." />
      )}
      {name === undefined && <TextField label="Name" name="user" required />}
      <TextField label="Password" name="password" type="password" autoComplete="new-password" maxLength={1000} required />
    </FormDialog>
  )
}

function DeleteUser({ name }: { name: string }): ReactNode {
  const { hasAuthorizer } = useSession()
  const users = useApi('GET /users', {})
  const isOwn = useIsOwn(name)
  const isLast = (isOwn || hasAuthorizer) && users.data?.lastAdministrator === name
  const remove = async (): Promise<Outcome> => ({ title: `Deleted ${name}`, ...(await api.call('DELETE /users/:user', { user: name })) })
  return (
    <FormDialog
      title="Delete user"
      description={`${name} will no longer be able to sign in. The user’s ACLs and quotas are not deleted.`}
      action="Delete user"
      confirmation={isOwn || isLast ? name : undefined}
      isDestructive
      isBlocked={users.isFetching}
      onSubmit={remove}
    >
      {isOwn && <Notice tone="warning" title="This is your own account. You will be signed out, and cannot sign in again." />}
      {isLast && (
        <Notice tone="warning" title={`${name} is the last administrator with a password.`}>
          No other such user may manage users and ACLs. To get one again, list it in the settings <code>sasl.users</code> and{' '}
          <code>super.users</code>, and restart the brokers.
        </Notice>
      )}
    </FormDialog>
  )
}
