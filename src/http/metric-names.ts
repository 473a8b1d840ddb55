/** Leaves those series out of Prometheus text whose labels have names that a client may not learn. */
import { onTopic } from '../callers/caller.ts'
import type { Caller } from '../callers/caller.ts'

const labels = /(\w+)="((?:[^"\\]|\\.)*)"/gs
/** A label that is exactly the id of its group: it was neither cut, escaped nor masked (`metrics/group-lag.ts`). */
const exactGroup = /^[^\\*\ufffd]{0,199}$/

/** Leaves out the series of topics, groups and clients, and the address of the backups. */
export function withoutNames(text: string): string {
  const lines = linesWith(text, label => !['topic', 'group', 'client'].includes(label))
  return lines.map(line => line.replace(/\{target=".*"\}/s, '{target=""}')).join('\n')
}

/** Leaves out the topics and groups that the caller may not describe. The attributes that clients push can name any of them. */
export function describedBy(caller: Caller, text: string): string {
  return linesWith(text, (label, value) => {
    if (label === 'topic') return caller.may(onTopic('DESCRIBE', value))
    if (label === 'group') return exactGroup.test(value) && caller.may({ operation: 'DESCRIBE', type: 'GROUP', name: value })
    return label !== 'attributes' || value === ''
  }).join('\n')
}

/** Only a line feed ends a line of Prometheus text. */
function linesWith(text: string, isShown: (label: string, value: string) => boolean): string[] {
  return text.split('\n').filter(line => line.matchAll(labels).every(([, label, value]) => isShown(label!, value!)))
}
