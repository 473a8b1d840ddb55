import type { ReactNode } from 'react'
import { recordText } from '../../src/contract/failed-record.ts'
import type { SourceRecord } from '../../src/contract/failed-record.ts'
import { href } from '../lib/router.ts'

export function SourceLink({ record }: { record: SourceRecord }): ReactNode {
  const { source, partition, offset } = record
  return <a href={href(['topics', source, 'messages'], { partition, offset })}>View the {recordText(record)}</a>
}
