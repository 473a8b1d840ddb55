/** A scene uses some features in the store of a release, and knows what the current code must do with the result. */
import type { Release } from './releases.ts'
import type { Site } from './site.ts'

export interface World {
  readonly main: Site
  /** Since 0.2.0. */
  readonly second: Site
  /** The release that makes the fixture, or has made it. */
  readonly release: Release
}

export interface Scene<Notes = unknown> {
  /** The key of its notes in the fixtures, so it never changes. */
  readonly name: string
  /** The names of the first and the last release that play it. */
  readonly since: string
  readonly until?: string
  /** It mostly waits, so it is written beside the others. */
  readonly isSlow?: true
  /** Runs against the release. Returns the notes for the later steps, which are stored as JSON. */
  write(old: World): Promise<Notes>
  /** Runs against the release after a restart, when its tables are no longer flushed. */
  writeLast?(old: World, notes: Notes): Promise<void>
  /** Runs against the current code on both stores, and adds no records. */
  check?(now: World, notes: Notes): Promise<void>
  /** Runs against the current code on the killed store. */
  goOn?(now: World, notes: Notes): Promise<void>
}

export const auto = { 'bayou.value.format': 'auto' }

export const payment = (name: string, amount: number, more = {}) => ({ key: name, value: JSON.stringify({ name, amount, ...more }) })
export const PAYMENTS = 'SELECT name, amount FROM {} ORDER BY 1, 2'
