/** The ways in which a statement can get a wrong result from the columns of the Kafka record. */
import { fieldName } from '../../../storage/values/value-fields.ts'
import { repeatedName } from '../calls.ts'
import type { Conversion, Inspection, Mention, TableReference, WrittenNames } from '../calls.ts'
import type { Edit } from '../edits.ts'
import { withRenames } from '../renames.ts'
import { folded, identifier, literal, typeText } from '../sql-text.ts'
import { partNamed, recordNameOf, recordParts } from '../../../storage/record-names.ts'
import type { Job } from '../job.ts'
import { isOwnName, pathText, recordAlias } from './columns.ts'
import { scalarTypesOf } from './field-tree.ts'
import type { Gap, RowGap } from './gaps.ts'
import { firstValueWords } from './repeated-fields.ts'
import type { SecondReadings, ViewField } from './second-readings.ts'
import type { Statement } from './statement.ts'
import { bytesColumn, rowAlias, templateAlias } from './topic-view.ts'
import type { WholeView } from './whole-view.ts'
import type { TopicView } from './topic-view.ts'

/** Each takes a plan. */
const BYTES_FIELDS_MAX = 16
const NEWEST_ROWS = 1000
/** The most rows that are searched for a hidden field, unless the statement has read their messages anyway. */
const SEARCHED_ROWS_MAX = 250_000
const SEARCHED_BYTES_MAX = 16 * 1024 * 1024

/** Adds the gaps of `key`, `value` and `headers` that the conversions in the plan can cause. */
export async function addConversionGaps(
  statement: Statement,
  views: readonly WholeView[],
  conversions: readonly Conversion[],
  readings: SecondReadings,
): Promise<void> {
  const { inspection, names } = statement
  const add = (view: WholeView, column: string, gap: RowGap): number => view.recordGaps.getOrInsert(column, []).push(gap)
  for (const view of views) {
    view.recordGaps.clear()
    if (
      !view.topic.hasRecords ||
      !conversions.includes('text as JSON') ||
      !names.has('value') ||
      !view.readFields.some(({ id }) => id === 'value')
    )
      continue
    const name = `${repeatedName}(${bytesColumn}, ${literal(JSON.stringify([...inspection.texts, ...inspection.names]))})`
    const advice = `JSON functions take ${firstValueWords}, and consumers the last. Name the field as a column instead.`
    // A check within `value` would change the order in which the statement's own conditions on it are tested.
    add(view, '', {
      text: `A message of ${view.topic.topic} repeats a field`,
      advice,
      when: `${name} IS NOT NULL`,
      value: `to_json(${name})::VARCHAR`,
    })
  }
  // SUMMARIZE shows bytes as a result does.
  if (!conversions.includes('bytes as text') || inspection.isSummary) return
  const all = views.flatMap(one => one.usedFields.flatMap(field => (scalarTypesOf(field)[0] === 'BLOB' ? { view: one, field } : [])))
  // The conversion is of those bytes without which it would be gone.
  const converted: ViewField[] = []
  for (const one of all.length > BYTES_FIELDS_MAX ? [] : all) {
    const left = await readings.usesOf(
      all.filter(other => other !== one),
      { isPlaced: false },
    )
    if (left?.conversions.includes('bytes as text') !== false) converted.push(one)
  }
  for (const { view, field } of converted.length > 0 ? converted : all) {
    if (!view.topic.hasRecords || !/^(key|value|headers\0value)$/.test(field.id)) continue
    const { topic } = view.topic
    const uses = (await readings.usesOf([{ view, field }]))?.uses.filter(({ kind }) => /^(text|json|encoded)$/.test(kind))
    const column = field.id.split('\0')[0]!
    const isJson = uses?.some(({ kind }) => kind !== 'text') === true
    const isChanged = (bytes: string): string =>
      `(strlen(${bytes}::VARCHAR) > octet_length(${bytes})${isJson ? ` OR regexp_matches(${bytes}::VARCHAR, '^\\s*[{[]')` : ''})`
    const value = `${rowAlias}.${identifier(column)}`
    const spans = uses?.length && uses.every(use => use.spans.length > 0) ? uses.flatMap(use => use.spans) : undefined
    add(view, column, {
      text: isJson
        ? `JSON functions take the bytes in ${column} of ${topic} for a string`
        : String.raw`A cast of ${column} of ${topic} to text turns Köln into K\xC3\xB6ln and a quote into \x22`,
      when: column === 'headers' ? `list_bool_or([${isChanged("h['value']")} FOR h IN ${value}])` : isChanged(value),
      advice:
        column === 'headers'
          ? "[decode(h.value, 'replace') FOR h IN headers] has the texts."
          : `decode(${view.topic.shown.mainOf(column)}) is the text.`,
      suggest: () =>
        statement.suggest({
          label: `Read ${column} as UTF-8`,
          name: view.writtenNameOf(field),
          spans,
          apply: operand => `decode(${operand})`,
        }),
    })
  }
}

/** Returns the names of the record's columns that the user may have meant as fields. */
export function doubtfulNames({ names, recordNames }: WrittenNames, { shown }: TopicView): string[] {
  const all = new Set(names.map(folded))
  return [...all].filter(name => isOwnName(name) && ![...recordNames, ...shown.yielded].includes(name) && !all.has(`value_${name}`))
}

/**
 * Returns the columns of the fields that have one of these names. Where they may have none, the newest messages are searched, and those
 * that the statement has covered.
 */
export async function hiddenFields(view: WholeView, names: readonly string[]): Promise<string[]> {
  const { messages, topic } = view
  const columns = messages.columns.map(({ name }) => name)
  if (names.length > 0 && messages.mayLackColumns) {
    const { files } = topic.table
    const sum = (of: (file: (typeof files)[number]) => number): number => files.reduce((all, file) => all + of(file), 0)
    const rows = sum(({ records = 1 }) => records)
    const limit = Math.min(SEARCHED_ROWS_MAX, Math.ceil((SEARCHED_BYTES_MAX * rows) / sum(({ objectBytes }) => objectBytes)))
    const isParsed = messages.needsMessages || view.readFields.some(({ id }) => id === 'value')
    const stored = `${topic.rows} WHERE ${templateAlias} IS NULL`
    const samples = [
      ...(rows > limit ? [{ rows: `(FROM ${stored} ORDER BY "timestamp" DESC LIMIT ${NEWEST_ROWS})`, scope: 'all' } as const] : []),
      rows > limit
        ? ({ rows: `(FROM ${stored}${isParsed ? '' : ` LIMIT ${limit}`})`, scope: 'covered' } as const)
        : ({ rows: `(FROM ${stored})`, scope: 'all' } as const),
    ]
    for (const sample of samples) columns.push(...(await messages.namesAmong(names, sample)))
  }
  return [...new Set(columns)].filter(column => fieldName(column) !== column && names.includes(folded(fieldName(column))))
}

/** `column` is that of the field. */
export function ambiguityOf({ topic }: WholeView, column: string, suggest: Gap['suggest']): Gap {
  const field = identifier(fieldName(column))
  const advice = `The field ${field} of the messages is ${identifier(column)}. That of the Kafka record is ${recordNameOf(partNamed(fieldName(column)) ?? fieldName(column))}.`
  return { text: `${field} of ${topic.topic} is ambiguous`, advice, suggest }
}

/** Returns the edits that give the record's columns the values of `columns`, in a subquery with the name and the alias of the table. */
export function withMeanings(sql: string, references: readonly TableReference[], columns: readonly string[]): Edit[] {
  const replaced = columns.map(column => `${recordAlias}.${identifier(column)} AS ${identifier(folded(fieldName(column)))}`)
  return references.map(reference => {
    const { path, start, end } = reference
    const to = `(SELECT * REPLACE (${replaced.join(', ')}) FROM ${pathText(path)} AS ${recordAlias})`
    const written = Buffer.from(sql).toString('utf8', start, end)
    return { start, end, text: withRenames(written, [{ reference: { ...reference, start: 0, end: end - start }, to }]) }
  })
}

/**
 * Returns the edits that keep `record.timestamp` and `decode(value)` those of the record, where the name belongs to a field. `aliased` are
 * the views with the alias `record`.
 */
export async function recordEdits(
  job: Job,
  sql: string,
  { recordNames }: Inspection,
  views: readonly TopicView[],
  aliased: readonly TopicView[],
): Promise<Edit[]> {
  const edits: Edit[] = []
  for (const part of recordParts.filter(one => recordNames.includes(folded(one)))) {
    const yields = ({ shown, hasRecords }: TopicView): boolean => hasRecords && shown.yielded.includes(folded(part))
    const hasBytes = ({ columns }: TopicView): boolean =>
      columns.some(({ name, type }) => folded(name) === `value_${part}` && typeText(type) === 'BLOB')
    if (!views.some(yields)) continue
    const isDecodedPart = /^(key|value)$/.test(part) && views.every(view => yields(view) && !hasBytes(view))
    for (const { start, end, names, isColumn } of await job.ask('mentions', { sql, name: part })) {
      const isOfAlias = aliased.some(yields) && folded(names[0]!) === recordAlias && folded(names[1] ?? '') === folded(part)
      const isDecoded = isDecodedPart && names.length === 1 && /\bdecode\s*\(\s*$/i.test(Buffer.from(sql).toString('utf8', 0, start))
      if (!isOfAlias && !isDecoded) continue
      const path = names.with(isOfAlias ? 1 : 0, recordNameOf(part))
      edits.push({ start, end, text: pathText(path) + (isColumn ? ` AS ${identifier(names.at(-1)!)}` : '') })
    }
  }
  return edits
}

/** Returns the edit that makes a name that of the field in `column`. The column of the result keeps its name. */
export function asOfMessages({ start, end, names, isColumn }: Mention, column: string): Edit {
  const at = names.findIndex(name => folded(name) === folded(fieldName(column)))
  return { start, end, text: pathText(names.with(at, column)) + (isColumn ? ` AS ${identifier(names.at(-1)!)}` : '') }
}
