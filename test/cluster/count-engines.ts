/** For `--import` in a broker. On SIGUSR2, it collects the garbage and logs how many engines have started, and how many are still held. */
import { isMainThread } from 'node:worker_threads'

if (isMainThread && process.argv.includes('serve')) {
  const { StorageEngine } = await import('../../storage/engine/engine.ts')
  const engines = []
  const start = StorageEngine.start.bind(StorageEngine)
  StorageEngine.start = async (...args) => {
    const engine = await start(...args)
    engines.push(new WeakRef(engine))
    return engine
  }
  process.on('SIGUSR2', () => {
    gc()
    console.log(JSON.stringify({ msg: 'engines', started: engines.length, held: engines.filter(engine => engine.deref()).length }))
  })
}
