/**
 * Loads a file again when it has changed. It polls the path, because a kubelet replaces a symbolic link above the file, which a watch on
 * the file does not report.
 */
import { statSync } from 'node:fs'
import type { Duty } from '../../storage/tasks/duties.ts'
import { messageOf } from '../../storage/tasks/message-of.ts'
import type { Logger } from '../logging/logging.ts'

const POLL_MS = 1000
/** The back-off of a failing duty grows to 30 times this. */
const RETRY_MS = 100
/** A file that could not be loaded is tried again after this many polls even if it has not changed. */
const POLLS_PER_RETRY = 100

/** A pipe, such as the standard input, can be read only once. */
export function canFollow(path: string): boolean {
  return statSync(path, { throwIfNoEntry: false })?.isFile() !== false
}

/** Returns a duty that fails for as long as the file cannot be loaded. It also calls `load` for the initial content. */
export function followFile(setting: string, path: string, load: () => Promise<void>, log: Pick<Logger, 'error'>): Duty {
  let [seen, loaded, logged] = ['', '', '']
  let failure: { readonly error: unknown; polls: number } | null = null
  return {
    kind: 'declared-file',
    subject: setting,
    retryMs: RETRY_MS,
    begin: () => async () => {
      const { ino, size, ctimeNs } = statSync(path, { bigint: true })
      const stamp = `${ino} ${size} ${ctimeNs}`
      // A file that has changed since the last poll may be half written.
      const isStable = stamp === seen
      seen = stamp
      if (isStable && (stamp !== loaded || (failure !== null && ++failure.polls >= POLLS_PER_RETRY))) {
        loaded = stamp
        failure = await load().then(
          () => null,
          (error: unknown) => ({ error, polls: 0 }),
        )
      }
      if (failure !== null) throw failure.error
      logged = ''
      return { restMs: POLL_MS }
    },
    failed(error) {
      const reason = messageOf(error)
      if (reason !== logged)
        log.error(
          { setting, reason, advice: 'Correct it before a broker restarts.' },
          'a changed file cannot be used: its earlier content stays in force',
        )
      return (logged = reason)
    },
  }
}
