/** The report of `npm test`: that of Node, with a verdict at its end, which is also the exit code. Node's own would list the known faults (`todo`) as failing tests. */
import { relative } from 'node:path'
import { Readable } from 'node:stream'
import { spec } from 'node:test/reporters'
import type { TestEvent } from 'node:test/reporters'

export async function* report(events: AsyncIterable<TestEvent>): AsyncGenerator<string> {
  const todos: string[] = []
  let verdict = ''
  async function* withoutTodos(): AsyncGenerator<TestEvent> {
    for await (const event of events) {
      if (event.type === 'test:summary' && event.data.file === undefined) {
        const { tests, passed, skipped, todo } = event.data.counts
        const failed = Math.max(tests - passed - skipped - todo, event.data.success ? 0 : 1)
        if (failed > 0) process.exitCode = 1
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
