/**
 * Repeats checks of the store while a broker runs, and keeps their findings for the log, the doctor, the console and the metrics
 * (docs/internals/adr/0019-store-monitor.md).
 */
import type { Clock } from '../../../storage/env.ts'
import { StoreError } from '../../../storage/objects/object-store.ts'
import type { Scope } from '../../../storage/tasks/scope.ts'
import { SingleFlight } from '../../../storage/tasks/single-flight.ts'
import type { Logger } from '../../logging/logging.ts'
import type { Finding } from '../finding.ts'

export interface StoreFinding extends Finding {
  /** An acknowledgement would no longer mean that the record is safe. */
  readonly halts?: true
  /** It is reported even if it is neither an error nor a warning. */
  readonly isNotice?: true
}

export interface StoreCheck {
  /** `sinceMs`: the time since the last successful run began, or since the start. Must make no request. */
  isDue(sinceMs: number): boolean
  /** `refresh` runs the check if its last try is at least this old. Default: never. */
  readonly freshMs?: number
  /** Returns all that is wrong now. Throws StoreError if the store gives no clear answer; the earlier findings then stay. */
  run(): Promise<readonly StoreFinding[]>
}

export interface StoreMonitorParts {
  readonly clock: Clock
  readonly log: Pick<Logger, 'debug' | 'info' | 'warn' | 'error'>
  readonly scope: Scope
  /** Called at most once. No check runs afterwards. */
  readonly halt: (finding: Finding) => void
}

const TICK_MS = 1000
/** A finding that lasts is logged again after this time. */
const REMINDER_MS = 86_400_000
/** A check that keeps failing is tried after growing pauses, up to this one. */
const RETRY_MS_MAX = 20_000

interface Entry {
  readonly check: StoreCheck
  readonly flight: SingleFlight
  findings: readonly Finding[]
  failures: number
  /** These are monotonic. */
  ranMs: number
  triedMs: number
  remindedMs: number
}

export class StoreMonitor {
  readonly #parts: StoreMonitorParts
  readonly #entries: Entry[] = []
  #hasHalted = false

  constructor(parts: StoreMonitorParts) {
    this.#parts = parts
  }

  start(checks: readonly StoreCheck[]): void {
    const { clock, scope } = this.#parts
    const ranMs = clock.monotonic()
    for (const check of checks)
      this.#entries.push({ check, flight: new SingleFlight(), findings: [], failures: 0, ranMs, triedMs: -Infinity, remindedMs: ranMs })
    scope.spawn(async () => {
      while (await scope.sleep(TICK_MS)) {
        const nowMs = clock.monotonic()
        for (const entry of this.#entries) {
          const isRested = nowMs - entry.triedMs >= Math.min(RETRY_MS_MAX, entry.failures * TICK_MS)
          if (entry.flight.running === null && isRested && entry.check.isDue(nowMs - entry.ranMs)) void this.#run(entry)
        }
      }
    })
  }

  get hasHalted(): boolean {
    return this.#hasHalted
  }

  /** The errors, warnings and notices of the last run of each check. */
  get findings(): Finding[] {
    return this.#entries.flatMap(({ findings }) => findings)
  }

  /** Runs the cheap checks now, for a user who has just changed something. Never rejects. */
  async refresh(): Promise<void> {
    const nowMs = this.#parts.clock.monotonic()
    const old = this.#entries.filter(({ check, triedMs }) => check.freshMs !== undefined && nowMs - triedMs >= check.freshMs)
    await Promise.all(old.map(entry => this.#run(entry)))
  }

  /** Runs one check now, if it was started, after any run that is under way. Never rejects. */
  async run(check: StoreCheck): Promise<void> {
    for (const entry of this.#entries.filter(one => one.check === check)) {
      await entry.flight.running
      await this.#run(entry)
    }
  }

  async #run(entry: Entry): Promise<void> {
    const { clock, log, scope } = this.#parts
    if (this.#hasHalted || scope.isClosed) return
    await entry.flight.run(async () => {
      const beganMs = (entry.triedMs = clock.monotonic())
      try {
        const findings = await entry.check.run()
        Object.assign(entry, { ranMs: beganMs, failures: 0 })
        if (!scope.isClosed) this.#report(entry, findings)
      } catch (err) {
        // An outage of the store has a message and an alert of its own.
        const isNews = ++entry.failures === 1 && !scope.isClosed && !(err instanceof StoreError && err.retriable)
        log[isNews || !(err instanceof StoreError) ? 'warn' : 'debug']({ err }, 'a check of the store failed and will be tried again')
      }
    })
  }

  #report(entry: Entry, all: readonly StoreFinding[]): void {
    const { clock, log, halt } = this.#parts
    const before = entry.findings
    const isReminder = clock.monotonic() - entry.remindedMs >= REMINDER_MS
    if (isReminder) entry.remindedMs = clock.monotonic()
    entry.findings = all.flatMap(({ id, severity, subject, message, advice, isNotice }) =>
      isNotice === true || severity === 'error' || severity === 'warning' ? [{ id, severity, subject, message, advice }] : [],
    )
    for (const { id: code, severity, subject, message: reason, advice } of entry.findings)
      if (isReminder || !before.some(({ message }) => message === reason))
        log[severity === 'error' ? 'error' : severity === 'warning' ? 'warn' : 'info'](
          { code, subject, reason, advice },
          'a check of the store has found a problem',
        )
    for (const { id: code, subject } of before)
      if (!entry.findings.some(({ id }) => id === code)) log.info({ code, subject }, 'a problem of the store is gone')
    const fatal = all.find(({ halts }) => halts)
    if (fatal === undefined || this.#hasHalted) return
    this.#hasHalted = true
    halt(fatal)
  }
}
