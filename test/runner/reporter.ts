/** The report of `npm test`: that of Node, with a verdict at its end. Node's own would list the known faults (`todo`) as failing tests. */
// oxlint-disable import/no-default-export -- Node asks this of a reporter.
import { relative } from 'node:path'
import { Readable } from 'node:stream'
import { spec } from 'node:test/reporters'
import type { TestEvent } from 'node:test/reporters'

export default async function* report(events: AsyncIterable<TestEvent>): AsyncGenerator<string> {
  const todos: string[] = []
  let verdict = ''
  async function* withoutTodos(): AsyncGenerator<TestEvent> {
    for await (const event of events) {
      if (event.type === 'test:summary' && event.data.file === undefined) {
        const { tests, passed, skipped, todo } = event.data.counts
        const failed = Math.max(tests - passed - skipped - todo, event.data.success ? 0 : 1)
        verdict = `${passed} passed, ${failed} failed, ${skipped} skipped`
      }
      if ((event.type === 'test:fail' || event.type === 'test:pass') && event.data.todo !== undefined) {
        const { todo, details, ...data } = event.data
        const state = event.type === 'test:fail' ? 'a known fault' : 'has passed'
        todos.push(`todo (${state}): ${relative('.', data.file ?? '.')}: ${data.name}`)
        yield { type: 'test:pass', data: { ...data, skip: `todo: ${todo}`, details: { duration_ms: details.duration_ms } } }
      } else yield event
    }
  }
  yield* Readable.from(withoutTodos()).compose(new spec())
  yield ['', ...todos, verdict, ''].join('\n')
}
