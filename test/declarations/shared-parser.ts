/** A broker starts a thread for each file that it parses, which costs far more than the parsing of a small one. */
import { after } from 'node:test'
import { realEnv } from '../../src/runtime/real-env.ts'
import { JobThread } from '../../storage/threads/job-thread.ts'

/** Lets all brokers of this process parse in one thread, which ends after the tests of the file. */
export function shareParser(): void {
  const parser = new JobThread(new URL('../../src/declarations/parse-worker.ts', import.meta.url), realEnv.clock)
  const run = Reflect.get(JobThread.prototype, 'run')
  JobThread.prototype.run = function (job, transfers) {
    const isParseJob = Object.keys(job).join() === 'text,config'
    return run.call(isParseJob ? parser : this, job, transfers)
  }
  after(() => parser.close())
}
