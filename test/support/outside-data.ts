/** The data of tests that is not in the repository. docs/internals/TESTING.md says what it must contain. */
import { resolve } from 'node:path'

export function dataFolder(name: 'suites' | 'tables'): string {
  return resolve(import.meta.dirname, '../..', process.env['BAYOU_TEST_DATA'] || '../shared', name)
}
