import { useQuery } from '@tanstack/react-query'
import { Plus, X } from 'lucide-react'
import { useState } from 'react'
import type { ReactNode } from 'react'
import type { Bytes, TopicRecord } from '../../src/contract/records.ts'
import { isUnencoded, topicSchemasOf } from '../../src/contract/topic-schemas.ts'
import type { TopicSchema } from '../../src/contract/topic-schemas.ts'
import type { TopicDetail } from '../../src/contract/topics.ts'
import { api } from '../lib/api.ts'
import { base64Of, bytesOf, hexOf, parseHex } from '../lib/bytes.ts'
import { FormDialog } from '../ui/dialogs.tsx'
import { Select, SelectField, TextArea, TextField, partitionOptions } from '../ui/fields.tsx'
import type { Options, Values } from '../ui/fields.tsx'
import { Notice } from '../ui/states.tsx'

const encodings: Options = [
  ['text', 'Text'],
  ['hex', 'Hex'],
  ['null', 'Null'],
]

/** How a form shows the bytes. Inputs would change line breaks, so such a text is shown as hex. */
function draftOf(content: Bytes, changed = /[\r\n]/): { encoding: string; text: string } {
  if (content === null) return { encoding: 'null', text: '' }
  if (typeof content === 'string' && !changed.test(content)) return { encoding: 'text', text: content }
  return { encoding: 'hex', text: hexOf(bytesOf(content)) }
}

function encoded(text: string, encoding: string): Bytes {
  return encoding === 'null' ? null : encoding === 'hex' ? { base64: base64Of(parseHex(text)) } : text
}

/** The key or the value in the form. */
interface Part {
  readonly side: 'key' | 'value'
  readonly schema: TopicSchema | null
  readonly text: string
  readonly encoding: string
  readonly options: Options
  readonly setText: (text: string) => void
  readonly setEncoding: (encoding: string) => void
}

/** A new record is encoded with the schema by default. A copy keeps its bytes until the user chooses the schema. */
function usePart(side: Part['side'], schema: TopicSchema | null, original: TopicRecord | undefined): Part {
  const draft = side === 'key' ? draftOf(original?.key ?? '') : draftOf(original ? original.value : '', /\r/)
  const decoded = (side === 'key' ? original?.decodedKey : original?.decodedValue)?.json
  const [typed, setTyped] = useState<string>()
  const [chosen, setEncoding] = useState<string>()
  const encoding = chosen ?? (schema?.type && !original ? 'schema' : draft.encoding)
  const options: Options = schema?.type ? [['schema', 'JSON (use schema)'], ...encodings] : encodings
  const text = encoding === 'null' ? '' : (typed ?? (encoding === 'schema' ? decoded : null) ?? draft.text)
  const setText = (next: string): void => {
    setTyped(next)
    if (encoding === 'null') setEncoding(schema?.type ? 'schema' : 'text')
  }
  return { side, schema, text, encoding, options, setText, setEncoding }
}

async function contentOf({ side, schema, text, encoding }: Part, message = ''): Promise<Bytes> {
  if (schema === null || encoding !== 'schema') return encoded(text, encoding)
  const input = { ...schema.encoding, ...(message !== '' && { message }), texts: [text] }
  const { values, error } = await api.call('POST /schemas/:schema/encodings', input)
  if (error !== null) throw new Error(`the ${side} does not match ${schema.title}: ${error}`)
  return values[0]!
}

function SchemaNotice({ part, headers }: { part: Part; headers: TopicRecord['headers'] }): ReactNode {
  const { side, schema, text, encoding, setEncoding } = part
  if (schema === null || (side === 'key' && text === '')) return null
  if (encoding === 'schema') return <Notice title={`The ${side} will be encoded with ${schema.title}.`} />
  if (encoding !== 'text' || !isUnencoded(schema, side, text, headers)) return null
  const action = schema.type && (
    <button type="button" className="button" onClick={() => setEncoding('schema')}>
      Encode the {side}
    </button>
  )
  return (
    <Notice tone="warning" title={`This topic’s ${side}s use ${schema.title}.`} action={action}>
      Plain text will break consumers that expect the schema.
    </Notice>
  )
}

export function Produce({ topic, original }: { topic: TopicDetail; original?: TopicRecord }): ReactNode {
  const { data: schemas, isPending } = useQuery({
    queryKey: ['topic-schemas', topic.id],
    queryFn: () => topicSchemasOf(api, topic.name, topic),
    staleTime: 'static',
    gcTime: 0,
  })
  const key = usePart('key', schemas?.key ?? null, original)
  const value = usePart('value', schemas?.value ?? null, original)
  // An empty field means no key, except in the copy of a record whose key is empty.
  const keepsEmptyKey = original?.key === '' && key.encoding === 'text'
  const hasMessage = value.encoding === 'schema' && value.schema?.type === 'PROTOBUF'
  const [headers, setHeaders] = useState(
    (original?.headers ?? []).map((header, id) => ({ id, name: header.key, isCopied: true, ...draftOf(header.value) })),
  )
  const produce = async (values: Values): Promise<string> => {
    // Only a copy may have a header without a name.
    const filled = headers.filter(({ name, text, isCopied }) => isCopied || name !== '' || text !== '')
    if (filled.some(({ name, isCopied }) => name === '' && !isCopied)) throw new Error('Enter a name for each header.')
    const record = {
      key: key.text === '' && !keepsEmptyKey ? null : await contentOf(key),
      value: await contentOf(value, hasMessage ? values.text('message') : ''),
      headers: filled.map(({ name, text, encoding }) => ({ key: name, value: encoded(text, encoding) })),
      partition: values.number('partition'),
    }
    const [stored] = (await api.call('POST /topics/:topic/records', { topic: topic.name, records: [record] })).records
    return `Produced to partition ${stored!.partition} at offset ${stored!.offset}`
  }
  const addHeader = (): void => setHeaders([...headers, { id: (headers.at(-1)?.id ?? 0) + 1, name: '', isCopied: false, ...draftOf('') }])
  const changeHeader = (id: number, changes: Partial<(typeof headers)[number]>): void =>
    setHeaders(headers.map(header => (header.id === id ? { ...header, ...changes } : header)))
  return (
    <FormDialog title={`Produce to ${topic.name}`} action="Send" isWide isBlocked={isPending} onSubmit={produce}>
      <TextArea
        label="Value"
        name="value"
        rows={7}
        placeholder={value.encoding === 'null' ? 'Null (a tombstone)' : ''}
        value={value.text}
        onChange={event => value.setText(event.target.value)}
      />
      <div className="fields">
        <TextField
          label="Key"
          name="key"
          className="mono"
          placeholder={keepsEmptyKey ? 'Empty key' : 'No key'}
          value={key.text}
          onChange={event => key.setText(event.target.value)}
        />
        <SelectField label="Partition" name="partition" options={partitionOptions(topic.partitions.length, 'Automatic (by key)')} />
        <SelectField
          label="Key format"
          name="key-encoding"
          options={key.options}
          value={key.encoding}
          onChange={event => key.setEncoding(event.target.value)}
        />
        <SelectField
          label="Value format"
          name="value-encoding"
          options={value.options}
          value={value.encoding}
          onChange={event => value.setEncoding(event.target.value)}
        />
        {hasMessage && (
          <TextField label="Protobuf message type" name="message" placeholder={value.schema?.encoding.message ?? 'First in the schema'} />
        )}
      </div>
      <SchemaNotice part={value} headers={original?.headers ?? []} />
      <SchemaNotice part={key} headers={original?.headers ?? []} />
      {headers.map(({ id, name, text, encoding }) => (
        <div key={id} className="header-row">
          <input
            aria-label="Header name"
            placeholder="Name"
            value={name}
            onChange={({ target }) => changeHeader(id, { name: target.value })}
          />
          <input
            aria-label="Header value"
            placeholder={encoding === 'null' ? 'Null' : 'Value'}
            value={text}
            onChange={({ target }) => changeHeader(id, { text: target.value, ...(encoding === 'null' && { encoding: 'text' }) })}
          />
          <Select
            aria-label="Header format"
            options={encodings}
            value={encoding}
            onChange={({ target }) => changeHeader(id, { encoding: target.value, ...(target.value === 'null' && { text: '' }) })}
          />
          <button
            type="button"
            className="button icon"
            aria-label="Remove the header"
            onClick={() => setHeaders(headers.filter(header => header.id !== id))}
          >
            <X />
          </button>
        </div>
      ))}
      <div>
        <button type="button" className="button" onClick={addHeader}>
          <Plus /> Add header
        </button>
      </div>
    </FormDialog>
  )
}
