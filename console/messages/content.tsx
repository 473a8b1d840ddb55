/** A key or a value as JSON, text or hex. If it has a schema, the JSON is decoded with that, and text, hex and download are its bytes. */
import { Download } from 'lucide-react'
import { useMemo, useState } from 'react'
import type { ReactNode } from 'react'
import type { Bytes, Decoded } from '../../src/contract/records.ts'
import { bytesOf, download, hexDump, hexOf, isText } from '../lib/bytes.ts'
import { bytes } from '../lib/format.ts'
import { href } from '../lib/router.ts'
import { typeNames } from '../schemas/names.ts'
import { CopyButton } from '../ui/code.tsx'
import { JsonTree, treeOf } from './json-tree.tsx'

/** More would make the page slow; the download has everything. */
const shownMax = 65_536

interface ContentProps {
  readonly title: string
  readonly content: Bytes
  readonly decoded: Decoded | undefined
  /** The subject in which its schema is looked for first. */
  readonly subject: string
  readonly file: string
}

export function Content(props: ContentProps): ReactNode {
  const { title, content } = props
  if (content !== null) return <Present {...props} content={content} />
  return (
    <div className="content">
      <div className="content-head">
        <strong>{title}</strong>
        <span className="absent">null</span>
      </div>
    </div>
  )
}

function Present({ title, content, decoded, subject, file }: ContentProps & { content: NonNullable<Bytes> }): ReactNode {
  const json = decoded?.json ?? null
  const { data, text, tree, copied } = useMemo(() => {
    const data = bytesOf(content)
    const text = typeof content === 'string' ? content : new TextDecoder().decode(data)
    const source = json ?? (typeof content === 'string' ? content : null)
    return { data, text, tree: source === null ? null : treeOf(source), copied: isText(content) ? content : hexOf(data) }
  }, [content, json])
  const formats = tree || json !== null ? ['JSON', 'Text', 'Hex'] : isText(content) ? ['Text', 'Hex'] : ['Hex', 'Text']
  const [format, setFormat] = useState(formats[0])
  return (
    <div className="content">
      <div className="content-head">
        <strong>{title}</strong>
        <span className="muted">{bytes(data.length)}</span>
        {decoded?.type && (
          <a className="schema-link" href={href(['schemas'], { id: decoded.schema, subject: decoded.subject ?? subject })}>
            {typeNames[decoded.type]}, id {decoded.schema?.slice(0, 10)}
          </a>
        )}
        <span className="segments end" role="group" aria-label={`${title} display format`}>
          {formats.map(name => (
            <button key={name} type="button" aria-pressed={name === format} onClick={() => setFormat(name)}>
              {name}
            </button>
          ))}
        </span>
        <CopyButton label={`Copy the ${title.toLowerCase()}`} text={format === 'JSON' && json !== null ? json : copied} />
        <button
          type="button"
          className="button icon"
          aria-label={`Download the ${title.toLowerCase()}`}
          title="Download"
          onClick={() => download(file, [data], 'application/octet-stream')}
        >
          <Download />
        </button>
      </div>
      {decoded?.error && (
        <p className="content-note muted">
          Could not be decoded{decoded.type === null && decoded.schema !== null && ` with schema ${decoded.schema}`}: {decoded.error}.
        </p>
      )}
      <div className="content-body" tabIndex={0}>
        {format === 'JSON' && (tree ? <JsonTree text={json ?? text} node={tree} /> : <pre className="wrapped">{json}</pre>)}
        {format === 'Text' && <pre className="wrapped">{text.slice(0, shownMax)}</pre>}
        {format === 'Hex' && <pre>{hexDump(data.subarray(0, shownMax))}</pre>}
        {format !== 'JSON' && (format === 'Hex' ? data : text).length > shownMax && (
          <p className="muted">Truncated for display. Download it to see the full content.</p>
        )}
      </div>
    </div>
  )
}
