/** Updates the type hints of a derived topic when its query changes (ADR 24). */
import { widerDecimal } from '../../../storage/values/decimal-type.ts'
import { HINTS, hintItems, pairOf, pairsIn } from '../../../storage/values/json-forms/hints.ts'
import type { HintPair } from '../../../storage/values/json-forms/hints.ts'
import { passesMessages } from '../../sql/derive/plan.ts'
import type { Plan } from '../../sql/derive/plan.ts'
import { rowFieldsOf } from '../../topics/row-fields.ts'

/** The types of DuckDB that hints stand for, besides decimals. */
const STATED: readonly (readonly [hint: RegExp, type: RegExp])[] = [
  [/^(text|string)$/, /^VARCHAR$/],
  [/^time$/, /^TIME$/],
  [/^map$/, /^MAP$/],
  [/^base64$/, /^BLOB$/],
  [/^(big)?int$/, /^(\w+INT|U?INTEGER)$/],
  [/^(float|double)$/, /^(FLOAT|DOUBLE)$/],
  [/^boolean$/, /^BOOLEAN$/],
  [/^(date|(local-)?timestamp|epoch-\w+)$/, /^(TIMESTAMP|DATE)/],
]

/**
 * Returns the hints of the config `text` that stay, and those to add for new fields and for fields with a new type. `wanted` are the hints
 * of the new query. A hint that did not state the type of the former query is the user's own, and stays.
 */
export function alteredHints(text: string, before: Plan, after: Plan, wanted: readonly HintPair[]): { kept: string; added: HintPair[] } {
  const [oldTypes, newTypes, inherited] = [typesOf(before), typesOf(after), new Map(inheritedBy(before))]
  const isChanged = (path: string): boolean => !oldTypes.has(path) || oldTypes.get(path) !== newTypes.get(path)
  const added = new Map(wanted.filter(([path]) => isChanged(path)))
  const kept = hintItems(text).flatMap(item => {
    const [path, hint] = pairOf(item)
    const isOfQuery = inherited.get(path) === hint || states(hint, oldTypes.get(path) ?? '')
    // The hint of a dropped field stays, because the older rows have that field.
    if (!isOfQuery || !isChanged(path) || !(newTypes.has(path) || added.has(path))) return item
    const next = added.get(path) ?? numberHint(hint, newTypes.get(path)!)
    return next === undefined ? [] : `${path}:${widerDecimal(hint, next) ?? next}`
  })
  return { kept: kept.join(','), added: [...added] }
}

/** Whether both are decimals, and the first can hold every value of the second. */
export function holdsDecimal(hint = '', other = ''): boolean {
  return widerDecimal(hint, other) === hint
}

/** A column of text would hold numbers too, so it needs a hint to become numeric. */
function numberHint(former: string, type: string): string | undefined {
  return former === 'text' ? ['bigint', 'double'].find(hint => states(hint, type)) : undefined
}

function states(written: string, type: string): boolean {
  const hint = written.replace(/!$/, '')
  return holdsDecimal(hint.replace('base64-', ''), type.toLowerCase()) || STATED.some(([a, b]) => a.test(hint) && b.test(type))
}

function typesOf(plan: Plan): Map<string, string> {
  return new Map(rowFieldsOf(plan)?.map(({ path, type }) => [path.join('.'), type]))
}

/** The hints of the sources whose messages the query passes on whole. */
function inheritedBy(plan: Plan): HintPair[] {
  return passesMessages(plan) ? plan.sources.flatMap(({ configs }) => pairsIn(configs[HINTS])) : []
}
