/**
 * Validates the input of a route. The items of its lists, such as 10,000 records, are validated in time slices and only up to the first bad
 * one.
 */
import { z } from 'zod'
import { TimeSlice } from '../../../../storage/tasks/time-slices.ts'
import type { SliceClock } from '../../../../storage/tasks/time-slices.ts'
import type { Route } from '../contract/route.ts'
import { invalid } from './calls.ts'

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
  const result = schema.safeParse(value)
  if (result.success) return result.data
  const problems = result.error.issues.slice(0, ISSUES_NAMED)
  throw invalid(problems.map(({ path, message }) => `${[...at, ...path].join('.') || 'input'}: ${message}`.slice(0, 300)).join('; '))
}
