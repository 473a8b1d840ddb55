/** The V8 flag that a broker needs to be correct. It applies to the whole process, worker threads included (docs/EMBEDDING.md). */
import { setFlagsFromString } from 'node:v8'

/**
 * Keeps V8 from computing wrong results, as seen in 13.6; in 14.6 the flag is the default. V8 can replace the code of a long-running loop twice while it runs: by Maglev's
 * code, and then by TurboFan's ("OSR from Maglev"). For functions that return new objects with numbers, about one such compilation in 2,000
 * is wrong: the next call changes an object that was returned before. In data files this shows as timestamps in the statistics of the
 * offset column, because of which readers skip rows.
 *
 * Without the second replacement, such a loop finishes in Maglev's code, and TurboFan's code is used from the next call on. Must be called
 * before a loop over rows runs.
 */
export function avoidWrongCode(): void {
  setFlagsFromString('--no-osr-from-maglev')
}
