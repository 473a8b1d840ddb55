import { Plus } from 'lucide-react'
import type { ReactNode } from 'react'
import { ApiError } from '../../src/contract/api-error.ts'
import { errorOf } from '../../src/contract/http-client.ts'
import { savedVersionIn } from '../../src/contract/saved-version.ts'
import type { SubjectSummary } from '../../src/contract/schemas.ts'
import { api, hasStatus, useApi } from '../lib/api.ts'
import { fetchSignedIn } from '../lib/credentials.ts'
import { navigate } from '../lib/router.ts'
import { DialogButton, FormDialog } from '../ui/dialogs.tsx'
import { SelectField, TextArea, TextField } from '../ui/fields.tsx'
import type { Values } from '../ui/fields.tsx'
import { typeNames } from './names.ts'

interface Proposal {
  readonly subject?: string
  readonly type?: SubjectSummary['type']
}

/** An external registry takes its schemas itself. */
export function RegisterButton(proposal: Proposal): ReactNode {
  return (
    useApi('GET /subjects', {}, { freshMs: 60_000 }).data?.isExternal === false && (
      <DialogButton label="Register schema" icon={Plus} kind="primary">
        <RegisterSchema {...proposal} />
      </DialogButton>
    )
  )
}

function RegisterSchema({ subject, type }: Proposal): ReactNode {
  return (
    <FormDialog
      title="Register a schema"
      description="The schema is registered as the subject’s next version if it passes the compatibility check."
      action="Register"
      onSubmit={register}
      isWide
    >
      <div className="fields">
        <TextField label="Subject" name="subject" required defaultValue={subject} placeholder="orders-value" />
        <SelectField label="Format" name="schemaType" options={Object.entries(typeNames)} defaultValue={type} />
      </div>
      <TextArea label="Schema" name="schema" required rows={12} />
      <TextArea label="References" name="references" rows={2} placeholder="name subject version" hint="One per line." />
    </FormDialog>
  )
}

/** Uses Confluent's REST API, whose errors have another form than those of /api/v1. */
async function register(values: Values): Promise<string> {
  const subject = values.text('subject')
  if (/^\.\.?$/.test(subject)) throw new Error(`The subject name "${subject}" cannot be used in a URL. Choose another name.`)
  const saved = savedVersionIn(values.text('schema'))
  const references = referencesOf(values.text('references'))
  const schema = {
    schemaType: values.text('schemaType'),
    schema: values.text('schema'),
    ...saved,
    references: [...(saved?.references.filter(({ name }) => !references.some(given => given.name === name)) ?? []), ...references],
  }
  const known = await versionsOf(subject)
  const response = await fetchSignedIn(`./subjects/${encodeURIComponent(subject)}/versions`, {
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    body: JSON.stringify(schema),
  })
  const text = await response.text()
  if (!response.ok && !text.startsWith('{"error_code"')) throw errorOf(response.status, text)
  const answer = JSON.parse(text) as { id: number; version: number; error_code: number; message: string }
  if (!response.ok) throw new ApiError(response.status, String(answer.error_code), answer.message)
  if (known.includes(answer.version))
    throw new Error(`This schema is already version ${answer.version} of ${subject}. Nothing was changed.`)
  navigate(['schemas', subject])
  return `Registered version ${answer.version}, with schema id ${answer.id}`
}

async function versionsOf(subject: string): Promise<number[]> {
  try {
    return (await api.call('GET /subjects/:subject', { subject })).versions
  } catch (error) {
    if (hasStatus(error, 404)) return []
    throw error
  }
}

function referencesOf(text: string): { name: string; subject: string; version: number }[] {
  const lines = text.split('\n').filter(line => line.trim() !== '')
  return lines.map(line => {
    const [, name, subject, version] = /^(\S+)\s+(.+?)\s+(\d+)$/.exec(line.trim()) ?? []
    if (version === undefined)
      throw new Error(`"${line}" is not a valid reference. Enter a name, subject and version, separated by spaces.`)
    return { name: name!, subject: subject!, version: Number(version) }
  })
}
