import { Plus, ShieldCheck, ShieldOff, Trash2 } from 'lucide-react'
import { useState } from 'react'
import type { ReactNode } from 'react'
import type { AclBinding } from '../../src/contract/security.ts'
import { api, useApi } from '../lib/api.ts'
import { plural } from '../lib/format.ts'
import { useRoute } from '../lib/router.ts'
import { useSession } from '../lib/session.ts'
import { DataTable } from '../ui/data-table.tsx'
import type { Column } from '../ui/data-table.tsx'
import { DialogButton, FormDialog } from '../ui/dialogs.tsx'
import { Checkbox, Filter, SelectField, TextField, useFilter } from '../ui/fields.tsx'
import type { Values } from '../ui/fields.tsx'
import { Badge, Card, Page } from '../ui/layout.tsx'
import { Empty, Loaded } from '../ui/states.tsx'

/** The operations that mean something for each type of resource. */
const operationsOf = {
  TOPIC: ['READ', 'WRITE', 'CREATE', 'DELETE', 'ALTER', 'DESCRIBE', 'DESCRIBE_CONFIGS', 'ALTER_CONFIGS', 'ALL'],
  GROUP: ['READ', 'DELETE', 'DESCRIBE', 'DESCRIBE_CONFIGS', 'ALTER_CONFIGS', 'ALL'],
  CLUSTER: ['CREATE', 'ALTER', 'DESCRIBE', 'DESCRIBE_CONFIGS', 'ALTER_CONFIGS', 'CLUSTER_ACTION', 'IDEMPOTENT_WRITE', 'ALL'],
  TRANSACTIONAL_ID: ['WRITE', 'DESCRIBE', 'ALL'],
} satisfies Partial<Record<AclBinding['resourceType'], AclBinding['operation'][]>>

const columns: readonly Column<AclBinding>[] = [
  { title: 'Principal', sortBy: ({ principal }) => principal, cell: ({ principal }) => <strong className="name">{principal}</strong> },
  {
    title: 'Permission',
    sortBy: ({ permission }) => permission,
    cell: ({ permission }) => <Badge tone={permission === 'ALLOW' ? 'good' : 'danger'}>{permission}</Badge>,
  },
  { title: 'Operation', sortBy: ({ operation }) => operation, cell: ({ operation }) => operation },
  { title: 'Type', sortBy: ({ resourceType }) => resourceType, cell: ({ resourceType }) => resourceType },
  {
    title: 'Resource',
    sortBy: ({ resourceName }) => resourceName,
    cell: ({ resourceName, patternType }) => (
      <span className="row">
        <span className="mono name">{resourceName}</span>
        {patternType === 'PREFIXED' && <Badge>Prefix</Badge>}
      </span>
    ),
  },
  { title: 'Host', cell: ({ host }) => <span className="mono name">{host}</span> },
  {
    title: 'Actions',
    kind: 'actions',
    cell: acl => (
      <DialogButton label={`Delete: ${described(acl)}`} icon={Trash2} kind="icon">
        <DeleteAcl acl={acl} />
      </DialogButton>
    ),
  },
]

function described({ permission, principal, operation, resourceType, resourceName }: AclBinding): string {
  return `${permission} ${principal} to ${operation} ${resourceType} ${resourceName}`
}

export function AclsView(): ReactNode {
  const { hasAuthorizer, clusterOperations } = useSession()
  const create = hasAuthorizer && clusterOperations.includes('ALTER') && (
    <DialogButton label="Create ACLs" icon={Plus} kind="primary">
      <CreateAcls />
    </DialogButton>
  )
  return (
    <Page title="ACLs" lead="Access control lists apply to Kafka clients and to this console." actions={create}>
      <Card>
        {hasAuthorizer ? (
          <AclList />
        ) : (
          <Empty icon={ShieldOff} title="ACLs are disabled: all clients have full access">
            To use ACLs, set <code>authorizer.class.name</code> to <code>org.apache.kafka.metadata.authorizer.StandardAuthorizer</code>, and
            list the administrators in <code>super.users</code>.
          </Empty>
        )}
      </Card>
    </Page>
  )
}

function AclList(): ReactNode {
  const matches = useFilter()
  const principal = useRoute().params.get('principal') ?? undefined
  return (
    <Loaded query={useApi('GET /acls', { principal })}>
      {({ acls }) =>
        acls.length === 0 && principal === undefined ? (
          <Empty icon={ShieldCheck} title="No ACLs yet">
            Super users do not need ACLs. A consumer needs READ on its topic and its group; a producer needs WRITE on its topic.
          </Empty>
        ) : (
          <>
            <div className="toolbar">
              <Filter label="Filter ACLs" />
              <span className="muted end">
                {plural(acls.length, 'ACL')}
                {principal && ` of ${principal}. Those of User:* apply too.`}
              </span>
              {principal && <a href="#/acls">Show all</a>}
            </div>
            <DataTable
              label="ACLs"
              rows={acls.filter(acl => matches(described(acl)))}
              columns={columns}
              keyOf={acl => JSON.stringify(acl)}
              isInUrl
            />
          </>
        )
      }
    </Loaded>
  )
}

function CreateAcls(): ReactNode {
  const [resourceType, setResourceType] = useState<keyof typeof operationsOf>('TOPIC')
  const create = async (values: Values): Promise<string> => {
    const common = {
      principal: values.text('principal'),
      host: values.optional('host'),
      permission: values.text('permission') as AclBinding['permission'],
      resourceType,
      resourceName: resourceType === 'CLUSTER' ? 'kafka-cluster' : values.text('resource'),
      patternType: values.optional('pattern') as AclBinding['patternType'] | undefined,
    }
    const acls = values.all('operation').map(operation => ({ ...common, operation: operation as AclBinding['operation'] }))
    if (acls.length === 0) throw new Error('Choose at least one operation.')
    await api.call('POST /acls', { acls, strict: true })
    return `Created ${plural(acls.length, 'ACL')}`
  }
  return (
    <FormDialog
      title="Create ACLs"
      description="Creates one ACL per selected operation. DENY takes precedence over ALLOW."
      action="Create"
      isWide
      onSubmit={create}
    >
      <div className="fields">
        <TextField label="Principal" name="principal" placeholder="User:alice" required />
        <TextField label="Host" name="host" placeholder="Any address" />
        <SelectField label="Permission" name="permission" options={['ALLOW', 'DENY']} />
        <SelectField
          label="Resource type"
          options={Object.keys(operationsOf)}
          onChange={event => setResourceType(event.target.value as typeof resourceType)}
        />
        {resourceType !== 'CLUSTER' && (
          <>
            <TextField label="Name" name="resource" placeholder="* for all" required />
            <SelectField
              label="Pattern type"
              name="pattern"
              options={[
                ['LITERAL', 'Literal (exact name)'],
                ['PREFIXED', 'Prefixed (name prefix)'],
              ]}
            />
          </>
        )}
      </div>
      <fieldset className="choices">
        <legend>Operations</legend>
        {operationsOf[resourceType].map(operation => (
          <Checkbox key={operation} label={operation} name="operation" value={operation} />
        ))}
      </fieldset>
    </FormDialog>
  )
}

function DeleteAcl({ acl }: { acl: AclBinding }): ReactNode {
  const remove = async (): Promise<string> => {
    await api.call('POST /acls/delete', { acls: [acl] })
    return 'Deleted the ACL'
  }
  return <FormDialog title="Delete ACL" description={described(acl)} action="Delete ACL" isDestructive onSubmit={remove} />
}
