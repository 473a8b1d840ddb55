/**
 * Whether a reader's JSON Schema accepts every document that a writer's accepts. What cannot be shown counts as incompatible. There are two
 * exceptions, which users of other registries rely on: `oneOf` is read as `anyOf`, and a property with a default may become required.
 *
 * The writer's schema is split into *cases* without alternatives, which are compared keyword by keyword. A case has one kind of value, and
 * *parts*: the schemas that such a value satisfies together.
 */
import { Budget, PROBLEMS_MAX } from '../format.ts'
import { isList, isObject } from '../json-text.ts'
import type { Json, JsonObject } from '../json-text.ts'
import { narrowerBounds } from './json-bounds.ts'
import { Cases, allowsKind, keyOf, listOf, objectOf, own } from './json-cases.ts'
import type { Case } from './json-cases.ts'
import { namedSchemaKeywords, schemaKeywords } from './json-documents.ts'
import type { JsonSchema } from './json-documents.ts'
import { Patterns } from './json-patterns.ts'
import { rewriteUnevaluated } from './json-unevaluated.ts'

/** `path` leads from the compared value to the place of the problem. */
interface Problem {
  readonly path: string
  readonly text: string
}

/** Groups of keywords that the reader may have only if the writer has the same, with the kind of values that they apply to. */
const unchangeable: readonly (readonly [kind: string | null, ...keywords: string[]])[] = [
  [null, 'if', 'then', 'else'],
  ['array', 'unevaluatedItems'],
  ['object', 'unevaluatedProperties'],
]
const FEW_BRANCHES = 8
const annotations: ReadonlySet<string> = new Set('title description examples $comment definitions $defs $ref'.split(' '))

export function jsonProblems(reader: JsonSchema, writer: JsonSchema): string[] {
  for (const schema of [reader, writer]) rewriteUnevaluated(schema, new Budget())
  const problems = new Inclusion(new Map([...reader.targets, ...writer.targets])).problems(reader.root, [writer.root])
  return [...new Set(problems.map(({ path, text }) => `at ${path || '/'}, ${text}`))]
}

class Inclusion {
  readonly #targets: ReadonlyMap<JsonObject, Json>
  readonly #budget = new Budget()
  readonly #patterns = new Patterns(this.#budget)
  readonly #cases: Cases
  readonly #ids = new Map<Json, number>()
  /** Cached results. A comparison that is still in progress counts as passed, which ends recursion. */
  readonly #results = new Map<string, readonly Problem[]>()
  /** The keys of `#results`, in order. */
  readonly #keys: string[] = []
  /** For each union of the reader: the index of each branch by its text, and the branch that last accepted a case. */
  readonly #unions = new Map<readonly Json[], { readonly positions: ReadonlyMap<string, number>; last: number }>()
  readonly #texts = new Map<Json, string>()

  constructor(targets: ReadonlyMap<JsonObject, Json>) {
    this.#targets = targets
    this.#cases = new Cases(targets, this.#budget)
  }

  /** Returns why `reader` may reject a value that satisfies all of `writers`. */
  problems(reader: Json, writers: readonly Json[]): readonly Problem[] {
    this.#budget.spend()
    if (reader === true) return []
    const key = [reader, ...writers].map(schema => this.#idOf(schema)).join()
    const known = this.#results.get(key)
    if (known !== undefined) return known
    this.#results.set(key, [])
    const count = this.#keys.push(key)
    const problems = writers.some(writer => this.#isSame(reader, writer, new Set()))
      ? []
      : collected(this.#cases.of(writers), one => this.#ofCase(reader, one, []))
    // Later results may rest on the assumption that this one passes.
    if (problems.length > 0)
      for (const later of this.#keys.splice(count)) if (this.#results.get(later)?.length === 0) this.#results.delete(later)
    this.#results.set(key, problems)
    return problems
  }

  /** `outer` are the schemas that have led to this one without descending into the value. */
  #ofCase(reader: Json, one: Case, outer: readonly Json[]): readonly Problem[] {
    this.#budget.spend()
    if (reader === false) return problem('the reader allows no value, but the writer does')
    if (!isObject(reader) || outer.includes(reader)) return []
    if (!allowsKind(reader, one.kind)) return problem(`the writer allows the type ${one.kind}, but the reader does not`)
    if (!this.#cases.lists(reader, one.value))
      return problem(
        one.value === undefined ? 'only the reader lists its values' : `the reader does not list the value ${keyOf(one.value)}`,
      )
    const inner = (schema: Json): readonly Problem[] => this.#ofCase(schema, one, [...outer, reader])
    const ofBranches = (branches: readonly Json[]): readonly Problem[] => {
      let nearest: readonly Problem[] | undefined
      for (const branch of this.#likeliestFirst(branches, one)) {
        const found = inner(branch)
        if (found.length === 0) return found
        if (nearest === undefined || found[0]!.path.length > nearest[0]!.path.length) nearest = found
      }
      return nearest ?? inner(false)
    }
    return [
      ...this.#narrowerKeywords(reader, one).flatMap(keyword => problem(`the reader's ${keyword} is stricter than the writer's`)),
      ...(one.kind === 'object' ? this.#ofObject(reader, one) : one.kind === 'array' ? this.#ofArray(reader, one) : []),
      ...collected([this.#targets.get(reader) ?? true, ...listOf(reader['allOf'])], inner),
      ...collected([reader['anyOf'], reader['oneOf']].filter(isList), ofBranches),
    ]
  }

  /** Most branches of a large union are unchanged or keep their order, so each case of the writer needs only a few tries. */
  *#likeliestFirst(branches: readonly Json[], { parts }: Case): Generator<Json> {
    if (branches.length <= FEW_BRANCHES) return yield* branches
    const union = this.#unions.getOrInsertComputed(branches, () => ({
      positions: new Map(branches.map((branch, at) => [this.#textOf(branch), at])),
      last: 0,
    }))
    const start = parts.map(part => union.positions.get(this.#textOf(part))).find(at => at !== undefined) ?? union.last
    for (let tried = 0; tried < branches.length; tried++) yield branches[(union.last = (start + tried) % branches.length)]!
  }

  #textOf(schema: Json): string {
    return this.#texts.getOrInsertComputed(schema, () => keyOf(schema))
  }

  #narrowerKeywords(reader: JsonObject, one: Case): string[] {
    const { kind, parts, value } = one
    const narrower = narrowerBounds(reader, one)
    const { pattern, not, uniqueItems } = reader
    if (kind === 'string' && typeof pattern === 'string' && !parts.some(part => part['pattern'] === pattern))
      if (typeof value !== 'string' || this.#patterns.matches(pattern, value) !== true) narrower.push('pattern')
    if (kind === 'array' && uniqueItems === true && !parts.some(part => part['uniqueItems'] === true)) narrower.push('uniqueItems')
    if (kind === 'array' && !this.#allowsMatches(reader, parts)) narrower.push('contains')
    if (
      not !== undefined &&
      allowsKind(objectOf(not), kind) &&
      !parts.some(part => this.problems(part['not'] ?? false, [not]).length === 0)
    )
      narrower.push('not')
    for (const [onlyFor, ...keywords] of unchangeable) {
      if (
        (onlyFor ?? kind) !== kind ||
        ((reader[keywords[0]!] ?? true) === true && keywords.slice(1).every(keyword => reader[keyword] === undefined))
      )
        continue
      const picked = (schema: JsonObject): JsonObject => Object.fromEntries(keywords.map(keyword => [keyword, schema[keyword]]))
      if (!parts.some(part => this.#isSame(picked(reader), picked(part), new Set()))) narrower.push(keywords[0]!)
    }
    return narrower
  }

  /** Whether the reader's `contains` allows as few and as many matching items as the writer's. */
  #allowsMatches(reader: JsonObject, parts: readonly JsonObject[]): boolean {
    const [least, most] = matchesOf(reader)
    if (reader['contains'] === undefined || (least === 0 && most === Infinity)) return true
    return parts.some(part => {
      const [min, max] = matchesOf(part)
      return min >= least && max <= most && this.#isSame(reader['contains'], part['contains'], new Set())
    })
  }

  #ofArray(reader: JsonObject, { parts }: Case): readonly Problem[] {
    const length = [reader, ...parts].reduce((most, schema) => Math.max(most, prefixOf(schema).length), 0)
    return collected(Array.from({ length: length + 1 }).keys(), at => {
      const writers = parts.map(part => itemOf(part, at))
      return below(at === length ? '*' : String(at), this.problems(itemOf(reader, at), writers))
    })
  }

  #ofObject(reader: JsonObject, { parts }: Case): readonly Problem[] {
    const required = new Set(parts.flatMap(part => listOf(part['required'])))
    const names = new Set([reader, ...parts].flatMap(schema => Object.keys(objectOf(schema['properties']))))
    this.#budget.spend((required.size + names.size) * (1 + parts.length / 10))
    const writersOf = (name: string): Json[] => parts.flatMap(part => this.#propertyOf(part, name, false))
    // A default does not help: validators do not fill it in.
    const missing = listOf(reader['required']).filter(name => typeof name === 'string' && !required.has(name))
    const ofProperty = (name: string): readonly Problem[] => {
      const writers = writersOf(name)
      const found = collected(this.#propertyOf(reader, name, true), schema => this.problems(schema, writers))
      const isOpen = found.length > 0 && writers.every(writer => writer === true)
      return below(
        name,
        isOpen ? problem('the reader adds this property, but the writer allows any value for it (additionalProperties)') : found,
      )
    }
    const { propertyNames } = reader
    const dependencies = Map.groupBy(parts.flatMap(dependenciesOf), ([name]) => name)
    return [
      ...collected(missing, name => below(name as string, problem('only the reader requires this property'))),
      ...collected(names, ofProperty),
      ...below('*', this.#ofOtherProperties(reader, parts)),
      ...(propertyNames === undefined
        ? []
        : below('(names)', this.problems(propertyNames, [STRING, ...parts.map(part => part['propertyNames'] ?? true)]))),
      ...collected(dependenciesOf(reader), ([name, needed]) => {
        const given = (dependencies.get(name) ?? []).map(([, value]) => value)
        const holds = isList(needed)
          ? needed.every(other => required.has(other) || given.some(list => listOf(list).includes(other)))
          : this.problems(needed, [OBJECT, ...given.filter(value => !isList(value))]).length === 0
        return holds || writersOf(name).includes(false)
          ? []
          : below(name, problem('the reader has a stricter dependency for this property'))
      }),
    ]
  }

  /** Compares the properties that no `properties` keyword names. It is enough if one part of the writer restricts them. */
  #ofOtherProperties(reader: JsonObject, parts: readonly JsonObject[]): readonly Problem[] {
    const patterns = objectOf(reader['patternProperties'])
    const results = (parts.length === 0 ? [{}] : parts).map((part: JsonObject) => {
      const others = Object.entries(objectOf(part['patternProperties']))
      const rest = part['additionalProperties'] ?? true
      const unshared = others.filter(([pattern]) => own(patterns, pattern) === undefined).map(([, schema]) => schema!)
      return [
        ...collected([rest, ...unshared], writer => this.problems(reader['additionalProperties'] ?? true, [writer])),
        ...collected(Object.entries(patterns), ([pattern, schema]) => {
          const shared = own(part['patternProperties'], pattern)
          return collected(shared === undefined ? [rest, ...others.map(([, other]) => other!)] : [shared], writer =>
            this.problems(schema!, [writer]),
          )
        }),
      ]
    })
    return results.find(found => found.length === 0) ?? results[0]!
  }

  /** The schemas that the value of a property must satisfy. For a pattern that cannot be run, the less compatible outcome is assumed. */
  #propertyOf(schema: JsonObject, name: string, isReader: boolean): Json[] {
    const declared = own(schema['properties'], name)
    const found = declared === undefined ? [] : [declared]
    let isAdditional = declared === undefined
    for (const [pattern, value] of Object.entries(objectOf(schema['patternProperties']))) {
      this.#budget.spend(5)
      const matches = this.#patterns.matches(pattern, name)
      if (matches ?? isReader) found.push(value!)
      if (matches ?? !isReader) isAdditional = false
    }
    return isAdditional ? [...found, schema['additionalProperties'] ?? true] : found
  }

  /** Whether two schemas are written alike, apart from annotations. `assumed` has the pairs that were met already. */
  #isSame(a: Json | undefined, b: Json | undefined, assumed: Set<string>): boolean {
    this.#budget.spend(0.1)
    if (isList(a) && isList(b)) return a.length === b.length && a.every((item, at) => this.#isSame(item, b[at], assumed))
    if (!isObject(a) || !isObject(b)) return a === b
    const keywords = [...new Set([...Object.keys(a), ...Object.keys(b)])].filter(keyword => !annotations.has(keyword))
    const isSameKeyword = (keyword: string): boolean => {
      const [x, y] = [own(a, keyword), own(b, keyword)]
      if (x === undefined || y === undefined) return x === y
      if (schemaKeywords.has(keyword)) return this.#isSame(x, y, assumed)
      if (!namedSchemaKeywords.has(keyword) || !isObject(x) || !isObject(y)) return x === y || keyOf(x) === keyOf(y)
      const names = Object.keys(x)
      return names.length === Object.keys(y).length && names.every(name => this.#isSame(x[name], own(y, name), assumed))
    }
    if (!keywords.every(isSameKeyword)) return false
    const [x, y] = [this.#targets.get(a), this.#targets.get(b)]
    if (x === undefined || y === undefined) return x === y
    const pair = `${this.#idOf(x)} ${this.#idOf(y)}`
    return assumed.has(pair) || this.#isSame(x, y, assumed.add(pair))
  }

  #idOf(schema: Json): number {
    return this.#ids.getOrInsert(schema, this.#ids.size)
  }
}

const STRING: Json = { type: 'string' }
const OBJECT: Json = { type: 'object' }

function matchesOf({ minContains, maxContains }: JsonObject): [least: number, most: number] {
  return [typeof minContains === 'number' ? minContains : 1, typeof maxContains === 'number' ? maxContains : Infinity]
}

/** Before draft 2020-12, a list in `items` has the schemas of the first items. */
function prefixOf(schema: JsonObject): readonly Json[] {
  return listOf(schema['prefixItems'] ?? schema['items'])
}

function itemOf(schema: JsonObject, at: number): Json {
  return prefixOf(schema)[at] ?? (isList(schema['items']) ? schema['additionalItems'] : schema['items']) ?? true
}

function dependenciesOf(schema: JsonObject): [name: string, needed: Json][] {
  return ['dependencies', 'dependentRequired', 'dependentSchemas'].flatMap(
    keyword => Object.entries(objectOf(schema[keyword])) as [string, Json][],
  )
}

/** Stops when there are enough problems for a message. */
function collected<T>(items: Iterable<T>, problemsOf: (item: T) => readonly Problem[]): readonly Problem[] {
  const problems: Problem[] = []
  for (const item of items) if (problems.push(...problemsOf(item)) >= PROBLEMS_MAX) break
  return problems.slice(0, PROBLEMS_MAX)
}

function below(step: string, problems: readonly Problem[]): readonly Problem[] {
  return problems.map(({ path, text }) => ({ path: `/${step}${path}`, text }))
}

function problem(text: string): readonly Problem[] {
  return [{ path: '', text }]
}
