/** Computes type hints so that a derived topic's table has the column types of its query, and warns where that is not possible. */
import { isDeepStrictEqual } from 'node:util'
import { widerDecimal } from '../../../storage/values/decimal-type.ts'
import { HINTS, hintFor, pairOf, pairsIn, parseHints } from '../../../storage/values/json-forms/hints.ts'
import type { HintPair } from '../../../storage/values/json-forms/hints.ts'
import type { TopicRecord } from '../../../storage/journal/entries.ts'
import { isTimeType } from '../../../storage/values/sql-types.ts'
import type { FieldSqlType } from '../../../storage/values/sql-types.ts'
import { fieldName, groupKind } from '../../../storage/values/value-fields.ts'
import type { ValueField } from '../../../storage/values/value-fields.ts'
import { columnsOf } from '../../sql/child/derive/relations.ts'
import type { Definition, Leaf } from '../../sql/derive/calls.ts'
import { passesMessages, planOf } from '../../sql/derive/plan.ts'
import type { Plan, SourceShape, UsedField } from '../../sql/derive/plan.ts'
import { folded } from '../../sql/sql-text.ts'
import { holdsDecimal } from './altered-hints.ts'

/** The hint that the rows from each source need for a path: null if they need none, and undefined if they have no such field. */
type Need = readonly [path: string, hints: readonly (string | null | undefined)[]]

const HINTS_MAX = 100
const LISTED_MAX = 20

/** Returns the hints that make the table's types match the query's. A field copied from plain JSON keeps its source's hint. */
export function hintsOf(definition: Definition): HintPair[] {
  const hints = needsOf(definition).flatMap(([path, all]) => (commonHint(all) === null ? [] : [[path, commonHint(all)!] as const]))
  return [...hints, ...laterHints(definition).filter(([path]) => !hints.some(([other]) => other === path))]
}

/** Returns the configs for reading values on which all sources agree. */
export function commonConfigs({ sources }: Plan): Record<string, string> {
  return Object.fromEntries(
    Object.entries(sources[0]!.configs).filter(([name, value]) => sources.every(({ configs }) => configs[name] === value)),
  )
}

function commonHint(hints: Need[1]): string | null {
  const [first = null, ...others] = hints.filter(hint => hint !== undefined)
  return others.reduce((a, b) => (a === b ? a : widerDecimal(a ?? '', b ?? '')), first)
}

/** Decimals come first, because the number of hints is limited. */
function needsOf(definition: Definition): Need[] {
  const { plan, findings } = definition
  if (passesMessages(plan)) return needsOfMessages(definition)
  const inherited = plan.sources.map(({ configs, schemaIds }) => (schemaIds.length > 0 ? null : typesByPath(configs[HINTS])))
  const needOf = ({ path, copied, hint }: Leaf): Need => [
    path.join('.'),
    inherited.map((typeOf, at) =>
      typeOf === null || copied[at] === null ? hint : (typeOf(copied[at]!.join('.')) ?? (hint === 'text' ? null : hint)),
    ),
  ]
  const isDecimal = ([, hints]: Need): number => Number(hints.join().includes('decimal'))
  return findings.leaves
    .filter(leaf => keepsType(leaf, plan))
    .map(needOf)
    .sort((a, b) => isDecimal(b) - isDecimal(a))
}

/** Whole messages need the hints of their sources. Patterns come last, so that they hide no path of another source. */
function needsOfMessages({ plan, fields }: Definition): Need[] {
  const sources = plan.sources.map(({ configs, schemaIds }, at) => {
    const typeOf = typesByPath(configs[HINTS])
    return { typeOf, paths: schemaIds.length > 0 ? [] : hintPathsIn(fields[at]!) }
  })
  const paths = new Set(plan.sources.flatMap(({ configs }) => pairsIn(configs[HINTS]).map(([path]) => path)))
  return [...paths]
    .sort((a, b) => Number(a.includes('*')) - Number(b.includes('*')))
    .map(path => {
      const matches = (other: string): boolean =>
        other === path || (path.includes('*') && hintFor([{ path, type: 'map' }], other) !== undefined)
      return [
        path,
        sources.map(
          ({ typeOf, paths: all }) => typeOf(path) ?? (all.some(one => matches(one) && typeOf(one) === undefined) ? null : undefined),
        ),
      ]
    })
}

/** Returns the hints of the sources for the objects that are copied whole. They also cover the members that no message has had yet. */
function laterHints({ plan, findings }: Definition): HintPair[] {
  const objects = new Set(findings.leaves.flatMap(({ path }) => (path.length > 1 ? path[0]! : [])))
  const [first, ...others] = plan.sources.map(({ configs, copies = [], schemaIds }) =>
    copies.flatMap(({ member, path, members }) => {
      const [name, from] = [plan.members?.[member], `${path.join('.')}.`]
      if (members !== undefined || schemaIds.length > 0 || (name !== undefined && !objects.has(name))) return []
      return pairsIn(configs[HINTS]).flatMap(([pattern, type]) => {
        const below = pattern.startsWith(from) ? pattern.slice(from.length) : pattern.startsWith('**') ? pattern : null
        return below === null ? [] : [`${name === undefined ? '' : `${name}.`}${below}:${type}`]
      })
    }),
  )
  const sets = others.map(items => new Set(items))
  return first!.filter(item => sets.every(items => items.has(item))).map(pairOf)
}

/** Returns the paths by which hints would name these fields. */
function hintPathsIn(type: ValueField['type'], parent = ''): string[] {
  if (typeof type === 'string') return []
  const below = (name: string, inner: ValueField['type']): string[] => [parent + name, ...hintPathsIn(inner, `${parent}${name}.`)]
  if (groupKind(type) === 'struct')
    return type.flatMap(one => below(one.field ?? (parent === '' ? fieldName(one.name) : one.name), one.type))
  const item = (type[0]!.type as readonly ValueField[]).at(-1)!.type
  return groupKind(type) === 'list' ? hintPathsIn(item, parent) : below('*', item)
}

/** Warns of each hint or other config for reading values on which the sources disagree, unless the topic has its own. */
function conflictWarnings({ name, configs }: Pick<TopicRecord, 'name' | 'configs'>, definition: Definition): string[] {
  const [{ plan, sources }, typeOf] = [definition, typesByPath(configs[HINTS])]
  const types = needsOf(definition).flatMap(([path, hints]) => {
    const isLost = commonHint(hints) === null && hints.some(hint => (hint ?? 'text') !== 'text') && typeOf(path) === undefined
    const each = hints.flatMap((hint, at) => (hint === undefined ? [] : `${hint ?? 'no hint'} in ${sources[at]!.name}`))
    return isLost
      ? `The types of ${path} conflict: ${each.join(', ')}. So ${name} infers its type from the rows. Cast the field, or set ${HINTS}.`
      : []
  })
  const unread = [...new Set(plan.sources.flatMap(source => Object.keys(source.configs)))]
    .filter(config => passesMessages(plan) && config !== HINTS && configs[config] === undefined)
    .map(config => `${name} lacks the ${config} of a source, so its table may not decode those messages. Select their fields by name.`)
  return [...types.slice(0, LISTED_MAX), ...unread]
}

/**
 * Whether a result keeps its type for all messages. Without a schema, the next message may have a fraction in an integer field, and a
 * DECIMAL column would not hold the result.
 */
function keepsType({ mayWiden }: Leaf, { sources }: Plan): boolean {
  return !mayWiden || sources.every(({ schemaIds }) => schemaIds.length > 0)
}

/** Parses a hints config into a function that looks up the hinted type of a field. */
function typesByPath(text = ''): (path: string) => string | undefined {
  const hints = parseHints(text)
  const pairs = pairsIn(text)
  return path => (typeof hints === 'string' ? undefined : pairs[hints.indexOf(hintFor(hints, path)!)]?.[1])
}

/** Appends `hints` to the hints config `text`. The existing hints come first, and so take precedence. */
export function hintsText(hints: readonly (readonly [string, string])[], text = ''): string {
  const [typeOf, own] = [typesByPath(text), parseHints(text)]
  const added = hints.filter(([path]) => typeOf(path) === undefined && /^[^,:\s][^,]{0,298}(?<!\s)$/.test(path)).map(hint => hint.join(':'))
  const room = typeof own === 'string' ? 0 : Math.max(0, HINTS_MAX - own.length)
  return [...(text.trim() === '' ? [] : [text]), ...added.slice(0, room)].join(',')
}

/** Returns the SQL types of times and intervals that these sources have in common. */
export function commonSqlTypes(sources: readonly (readonly ValueField[])[]): FieldSqlType[] {
  const [first = [], ...others] = sources.map(fields =>
    columnsOf(fields).flatMap(({ fields: path, sqlType }): FieldSqlType[] => (isTimeType(sqlType) ? [[path, sqlType]] : [])),
  )
  return first.filter(entry => others.every(all => all.some(other => isDeepStrictEqual(other, entry))))
}

/** Returns the dotted path and the type of each field, at all levels. */
function typesIn(fields: readonly UsedField[] = [], parent = ''): [path: string, type: string][] {
  return fields.flatMap(({ name, type, isDecoded }) =>
    typeof type === 'string'
      ? [[parent + name, isDecoded === true ? 'json' : type]]
      : [[parent + name, groupKind(type)], ...typesIn(type, `${parent}${name}.`)],
  )
}

/** Warns of each field that the expressions of a new query read as another type than those of the topic's present query. */
export function retypedWarnings({ derivation }: TopicRecord, { plan, sources }: Definition): string[] {
  // The type of a copy counts only if it may be a recursive part, which an earlier release has copied as Base64.
  const readBy = (shape?: SourceShape) =>
    new Map([...typesIn(shape?.named).filter(([, type]) => /binary|json/.test(type)), ...typesIn(shape?.fields)])
  const shapes = planOf(derivation!).sources
  const warnings = sources.flatMap(({ id, name }, at) => {
    const before = readBy(shapes[derivation!.sources.findIndex(source => source.id === id)])
    const formerOf = new Map(before.entries().map(([path, type]) => [folded(path), type]))
    return [...readBy(plan.sources[at])].flatMap(([column, type]) => {
      const [former, path] = [formerOf.get(folded(column)) ?? type, column.replaceAll('.list.element', '[i]')]
      const cure = type === 'timestamp' ? ` A cast takes its day and hour in UTC. For the producer's text, write (${path} ->> '$').` : ''
      return former === type
        ? []
        : `Expressions now read ${path} of ${name} as ${type}, no longer as ${former}, so their results may change.${cure}`
    })
  })
  return warnings.slice(0, LISTED_MAX)
}

export function typeWarnings({ name, configs }: Pick<TopicRecord, 'name' | 'configs'>, definition: Definition): string[] {
  const [typeOf, wanted] = [typesByPath(configs[HINTS]), new Map(hintsOf(definition))]
  const others = definition.findings.leaves.flatMap(({ path: names }) => {
    const [path, hint] = [names.join('.'), wanted.get(names.join('.'))]
    // Most strings are inferred as text, so a missing `text` hint needs no warning.
    const isSame = typeOf(path) === hint || holdsDecimal(typeOf(path), hint) || (hint === 'text' && typeOf(path) === undefined)
    return isSame ? [] : [hint === undefined ? `no hint for ${path}` : `${path}:${hint}`]
  })
  if (configs['bayou.value.format'] !== 'auto') return []
  const inexact = definition.findings.leaves.filter(
    leaf => leaf.hint?.startsWith('decimal') === true && !keepsType(leaf, definition.plan) && typeOf(leaf.path.join('.')) === undefined,
  )
  const warnings = inexact
    .slice(0, LISTED_MAX)
    .map(
      ({ path, hint }) =>
        `${path.join('.')} is no DECIMAL in the table, because a fraction in an integer field would make it a DOUBLE. To keep it exact, cast the result: (…)::${hint!.toUpperCase()}.`,
    )
  if (others.length > 0)
    warnings.push(
      `The table of ${name} may have other types than the query. For those of the query, ${HINTS} needs ${others.slice(0, LISTED_MAX).join(', ')}.`,
    )
  return [...warnings, ...conflictWarnings({ name, configs }, definition)]
}
