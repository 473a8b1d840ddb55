/** Makes up records like those that a derived topic will get. Typing them as a flush would yields the columns of its future rows. */
import { encodeBatch } from '../../../../protocol/records/encoder.ts'
import type { TopicRecord } from '../../../../storage/journal/entries.ts'
import { hintFor } from '../../../../storage/values/json-forms/hints.ts'
import type { Hint } from '../../../../storage/values/json-forms/hints.ts'
import { planOf } from '../../../sql/derive/plan.ts'
import type { Outline } from '../../../sql/derive/plan.ts'

const SCALARS: Readonly<Record<Extract<Outline, string>, string>> = {
  boolean: 'true',
  long: '1',
  double: '0.5',
  string: '"a"',
  date: '"2000-01-01"',
  timestamp: '"2000-01-01T00:00:00Z"',
}

/** Returns a batch with one record for each source of the topic, or null if the topic is not derived or its plan has no outlines. */
export function examplesOf({ derivation }: TopicRecord, hints: readonly Hint[] = []): Uint8Array | null {
  const outlines = derivation && planOf(derivation).outlines
  if (outlines === undefined) return null
  const texts = outlines.map(outline => jsonOf(outline, [], hints))
  if (texts.includes(null)) return null
  return encodeBatch({ baseOffset: 0, records: texts.map(text => ({ timestamp: 0, key: null, value: Buffer.from(text!) })) })
}

/** Returns null for a map without its hint, whose keys become columns that only rows can tell. */
function jsonOf(outline: Outline, path: readonly string[], hints: readonly Hint[]): string | null {
  const hint = path.length === 0 ? undefined : hintFor(hints, path.join('.'))
  if (typeof outline === 'string') return hint === undefined || hint.type === 'map' ? SCALARS[outline] : fitting(hint)
  if (outline.kind === 'object') {
    const members = outline.members.map(([name, inner]) => [name, jsonOf(inner, [...path, hint?.type === 'map' ? '*' : name], hints)])
    return members.some(([, text]) => text === null) ? null : `{${members.map(([name, text]) => `${JSON.stringify(name)}:${text}`).join()}}`
  }
  const text = jsonOf(outline.of, outline.kind === 'map' ? [...path, '*'] : path, hints)
  if (outline.kind === 'list') return text && `[${text}]`
  return hint?.type === 'map' ? text && `{"a":${text}}` : null
}

/** Returns a value that a hint accepts. */
function fitting({ type, encoding }: Hint): string {
  if (encoding === 'base64') return '"AA=="'
  if (type === 'string' || (type === 'timestamp' && encoding === undefined)) return SCALARS[type]
  return '0'
}
