/**
 * Validates the input of a route. The items of its lists, such as 10,000 records, are validated in time slices and only up to the first bad
 * one.
 */
import { z } from 'zod'
import { TimeSlice } from '../../storage/tasks/time-slices.ts'
import type { SliceClock } from '../../storage/tasks/time-slices.ts'
import type { Route } from '../contract/route.ts'
import { invalid } from './context.ts'

interface Plan {
  /** The input schema with the item types of its lists left unchecked. */
  readonly outline: z.ZodObject
  readonly lists: readonly (readonly [name: string, schema: z.ZodArray<z.ZodType>])[]
}

const ISSUES_NAMED = 3
const plans = new Map<Route, Plan>()

/** Returns the input with its defaults. Rejects with ApiError. */
export async function checkedInput(route: Route, input: unknown, clock: SliceClock): Promise<never> {
  const { outline, lists } = plans.getOrInsertComputed(route, () => planOf(route.input))
  const checked = parsed(outline, input, [])
  const timeSlice = new TimeSlice(clock)
  for (const [name, { element }] of lists) {
    const items = checked[name] as unknown[]
    for (const [index, item] of items.entries()) {
      items[index] = parsed(element, item, [name, index])
      if (timeSlice.isOver) await timeSlice.next()
    }
  }
  return checked as never
}

function planOf(input: z.ZodObject): Plan {
  const lists = Object.entries(input.shape).filter((field): field is [string, z.ZodArray<z.ZodType>] => field[1] instanceof z.ZodArray)
  const outlined = lists.map(([name, list]) => [name, list.clone({ ...list.def, element: z.unknown() })] as const)
  return { outline: input.extend(Object.fromEntries(outlined)), lists }
}

function parsed<Schema extends z.ZodType>(schema: Schema, value: unknown, at: readonly PropertyKey[]): z.output<Schema> {
  const result = schema.safeParse(value, { error: inWords })
  if (result.success) return result.data
  const problems = result.error.issues.slice(0, ISSUES_NAMED)
  throw invalid(problems.map(({ path, message }) => `${[...at, ...path].join('.') || 'input'}: ${message}`.slice(0, 300)).join('; '))
}

const typeWords: Readonly<Record<string, string>> = {
  int: 'a whole number',
  number: 'a number',
  string: 'a string',
  boolean: 'true or false',
  array: 'a list',
  object: 'an object',
  record: 'an object',
}

/** Words the issues for which the contract has no message of its own. */
function inWords(issue: z.core.$ZodRawIssue): string {
  switch (issue.code) {
    case 'invalid_type':
      return issue.input === undefined ? 'is required' : `must be ${typeWords[issue.expected] ?? issue.expected}`
    case 'too_small':
      return issue.minimum === 1 && issue.origin in units ? 'must not be empty' : boundText('at least', issue.minimum, issue.origin)
    case 'too_big':
      return boundText('at most', issue.maximum, issue.origin)
    case 'invalid_value':
      return `must be one of ${issue.values.join(', ')}`
    case 'unrecognized_keys':
      return `must not have the unknown field ${issue.keys.map(key => JSON.stringify(key)).join(', ')}`
    case 'invalid_union':
    case 'invalid_format':
    case 'invalid_key':
    case 'invalid_element':
    case 'not_multiple_of':
    case 'custom':
      return 'is not valid'
  }
}

const units: Readonly<Record<string, string>> = { string: 'characters', array: 'items' }

function boundText(side: string, bound: number | bigint, origin: string): string {
  const limit = `${side} ${bound.toLocaleString('en-US')}`
  return origin in units ? `must have ${limit} ${units[origin]}` : `must be ${limit}`
}
