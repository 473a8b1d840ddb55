/** Makes up records like those that a derived topic will get. Typing them as a flush would yields the columns of its future rows. */
import { encodeBatch } from '../../../protocol/records/encoder.ts'
import type { TopicRecord } from '../../../storage/journal/entries.ts'
import { hintFor, parseHints } from '../../../storage/values/json-forms/hints.ts'
import type { Hint } from '../../../storage/values/json-forms/hints.ts'
import { planOf } from '../../sql/derive/plan.ts'
import type { Outline, SourcePlan } from '../../sql/derive/plan.ts'

type IsConverted = (path: readonly string[]) => boolean

const SCALARS: Readonly<Record<Extract<Outline, string>, string>> = {
  null: 'null',
  boolean: 'true',
  long: '1',
  double: '0.5',
  string: '"a"',
  date: '"2000-01-01"',
  timestamp: '"2000-01-01T00:00:00Z"',
}

/** Returns a batch with one record for each source of the topic, or null if the topic is not derived or its plan has no outlines. */
export function examplesOf({ derivation }: TopicRecord, hints: readonly Hint[] = []): Uint8Array | null {
  const plan = derivation && planOf(derivation)
  if (plan?.outlines === undefined) return null
  const texts = plan.outlines.map((outline, at) => jsonOf(outline, [], hints, convertedIn(outline, plan.sources[at]!)))
  if (texts.includes(null)) return null
  return encodeBatch({ baseOffset: 0, records: texts.map(text => ({ timestamp: 0, key: null, value: Buffer.from(text!) })) })
}

/** Returns a test of whether the value at a path is a copy that has its type only by a hint of the source, as a number that is a time. */
function convertedIn(outline: Outline, { configs, copies = [], schemaIds }: SourcePlan): IsConverted {
  const hints = parseHints(configs['bayou.value.json.hints'] ?? '')
  if (typeof outline === 'string' || outline.kind !== 'object' || typeof hints === 'string' || schemaIds.length > 0) return () => false
  return ([name, ...below]) => {
    const copy = copies.find(({ member }) => outline.members[member]![0] === name)
    const hint = copy && hintFor(hints, [...copy.path, ...below].join('.'))
    return hint !== undefined && hint.type !== 'string' && hint.type !== 'map'
  }
}

/** Returns null if only rows can tell the columns: for a map or a converted value without a hint. */
function jsonOf(outline: Outline, path: readonly string[], hints: readonly Hint[], isConverted: IsConverted): string | null {
  const hint = path.length === 0 ? undefined : hintFor(hints, path.join('.'))
  if (typeof outline === 'string' && hint === undefined && isConverted(path)) return null
  if (typeof outline === 'string') return outline === 'null' || hint === undefined || hint.type === 'map' ? SCALARS[outline] : fitting(hint)
  if (outline.kind === 'amount') return hint === undefined || hint.type === 'map' ? `"${(0).toFixed(outline.places)}"` : fitting(hint)
  if (outline.kind === 'object') {
    const members = outline.members.map(([name, inner]) => [
      name,
      jsonOf(inner, [...path, hint?.type === 'map' ? '*' : name], hints, isConverted),
    ])
    return members.some(([, text]) => text === null) ? null : `{${members.map(([name, text]) => `${JSON.stringify(name)}:${text}`).join()}}`
  }
  const text = jsonOf(outline.of, outline.kind === 'map' ? [...path, '*'] : path, hints, isConverted)
  if (outline.kind === 'list') return text && `[${text}]`
  return hint?.type === 'map' ? text && `{"a":${text}}` : null
}

/** Returns a value that a hint accepts. */
function fitting({ type, encoding, scalars, isLocal }: Hint): string {
  if (isLocal === true) return '"1970-01-01T00:00:00"'
  if (scalars === 'time') return '"00:00:00"'
  if (type === 'boolean') return 'false'
  if (type === 'date' && encoding === undefined) return '"1970-01-01"'
  if (encoding === 'base64') return '"AA=="'
  if (type === 'string' || (type === 'timestamp' && encoding === undefined)) return SCALARS[type]
  return '0'
}
