/**
 * Makes promises cheap in the process of a test file. To know which test a late error, or a call of `after` or `test`, belongs to, node:test
 * follows each promise from its creation to its collection with an async hook. That takes a quarter of the CPU time of a test with brokers in
 * its process. An AsyncLocalStorage knows the same at almost no cost. Must run before node:test is loaded, or has no effect.
 */
import hooks, { AsyncLocalStorage } from 'node:async_hooks'
import type { AsyncResource, HookCallbacks } from 'node:async_hooks'

export function trackTestsCheaply(): void {
  const { createHook, executionAsyncId } = hooks
  /** The async id of the test, suite or hook that has begun the running code. */
  const running = new AsyncLocalStorage<number>()
  const onlyForTests = (callbacks: HookCallbacks) => ({
    trackPromises: false,
    init(id: number, type: string, triggerId: number, resource: AsyncResource) {
      if (type !== 'Test') return
      callbacks.init!(id, type, triggerId, resource)
      const runInScope = resource.runInAsyncScope.bind(resource)
      resource.runInAsyncScope = (body, self, ...args) => runInScope(() => running.run(id, () => body.apply(self!, args)))
    },
  })
  hooks.createHook = callbacks => createHook(onlyForTests(callbacks))
  hooks.executionAsyncId = () => running.getStore() ?? executionAsyncId()
  // It keeps the two functions that it finds now.
  process.getBuiltinModule('node:test')
  Object.assign(hooks, { createHook, executionAsyncId })
}
