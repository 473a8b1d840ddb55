import { ChevronRight } from 'lucide-react'
import { memo, useState } from 'react'
import type { ReactNode } from 'react'
import type { Bytes, TopicRecord } from '../../src/contract/records.ts'
import type { TopicDetail } from '../../src/contract/topics.ts'
import { bytesOf, hexOf, isText } from '../lib/bytes.ts'
import { bytes, timestamp } from '../lib/format.ts'
import { Scroller } from '../ui/data-table.tsx'
import { MessageDetail } from './message-detail.tsx'
import { shownText } from './shown-text.ts'

interface MessageTableProps {
  readonly topic: TopicDetail
  readonly records: readonly TopicRecord[]
  /** The text of a search. */
  readonly marked?: string
}

export function MessageTable({ records, ...shared }: MessageTableProps): ReactNode {
  return (
    <Scroller label="Messages">
      <table className="messages">
        <thead>
          <tr>
            <th>Time</th>
            <th className="number">Partition</th>
            <th className="number">Offset</th>
            <th>Key</th>
            <th>Value</th>
            <th className="number">Size</th>
          </tr>
        </thead>
        <tbody>
          {records.map(record => (
            <MessageRow key={`${record.partition}:${record.offset}`} record={record} {...shared} />
          ))}
        </tbody>
      </table>
    </Scroller>
  )
}

function MessageRow({ topic, record, marked }: Omit<MessageTableProps, 'records'> & { record: TopicRecord }): ReactNode {
  const [isOpen, setOpen] = useState(false)
  return (
    <>
      {/* The click of the button, also by the keyboard, bubbles up to the row. */}
      <tr className={isOpen ? 'message open' : 'message'} onClick={() => setOpen(!isOpen)}>
        <td>
          <button type="button" className="expander" aria-expanded={isOpen}>
            <ChevronRight /> {timestamp(record.timestamp)}
          </button>
        </td>
        <td className="number">{record.partition}</td>
        <td className="number">{record.offset}</td>
        <td className="mono">
          <Preview content={record.decodedKey?.json ?? record.key} marked={marked} />
        </td>
        <td className="mono">
          <Preview content={record.decodedValue?.json ?? record.value} marked={marked} />
        </td>
        <td className="number muted">{record.value === null ? '–' : bytes(record.valueBytes)}</td>
      </tr>
      {isOpen && (
        <tr className="message-detail">
          <td colSpan={6}>
            <MessageDetail topic={topic} listed={record} />
          </td>
        </tr>
      )}
    </>
  )
}

const previewLength = 200

/** One line of a key or a value. In a search it begins shortly before the hit. */
const Preview = memo(({ content, marked }: { content: Bytes; marked: string | undefined }): ReactNode => {
  if (content === null || content === '') return <span className="absent">{content === null ? 'null' : 'empty'}</span>
  const start = typeof content === 'string' ? content.slice(0, 48) : { base64: content.base64.slice(0, 64) }
  if (!isText(content)) {
    return (
      <>
        <span className="tag">hex</span> {hexOf(bytesOf(start))}
      </>
    )
  }
  const pattern = marked === undefined ? null : new RegExp(marked.replaceAll(/[$()*+.?[\\\]^{|}]/g, '\\$&'), 'i')
  const shown = shownText(content)
  // A search for an escape finds it only in the original.
  const hit = pattern?.exec(shown) ?? pattern?.exec(content) ?? null
  if (hit === null) return shown.slice(0, previewLength)
  const end = hit.index + hit[0].length
  return (
    <>
      {hit.index > 30 ? `…${hit.input.slice(hit.index - 24, hit.index)}` : hit.input.slice(0, hit.index)}
      <mark>{hit[0]}</mark>
      {hit.input.slice(end, end + previewLength)}
    </>
  )
})
