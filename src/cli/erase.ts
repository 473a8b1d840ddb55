/** `bayou erase`: previews and begins an erasure, and shows its progress and its receipt. */
import { setTimeout as sleep } from 'node:timers/promises'
import { InvalidArgumentError, Option } from 'commander'
import type { Command } from 'commander'
import { ApiError } from '../contract/api-error.ts'
import type { Erasure, ErasurePreview } from '../contract/erasures.ts'
import { printable } from '../config/printable.ts'
import { repeatable, repeated } from './arguments.ts'
import { usageError } from './failure.ts'
import type { Cli } from './host.ts'
import { onBroker } from './session.ts'
import type { Session } from './session.ts'
import type { Terminal } from './terminal/terminal.ts'
import { counted, timeText } from './terminal/units.ts'

interface Options {
  readonly key?: readonly string[]
  readonly keyBase64?: readonly string[]
  readonly where?: string
  readonly earlier?: 'erase' | 'keep'
  readonly except?: string[]
  readonly dryRun?: boolean
  readonly yes?: boolean
  readonly wait?: boolean
  readonly list?: boolean
  readonly receipt?: string
}

const POLL_MS = 1000
/** `--wait` keeps polling through a broker outage, such as a restart, of up to this length. */
const OUTAGE_MS = 120_000

const stepTexts: Record<Erasure['step'], string> = {
  rows: 'rewriting the files of the table',
  history: 'no longer served; deleting earlier versions of the table',
  lanes: 'no longer served; clearing the write-ahead logs',
  done: 'done',
}

export function erase(command: Command, cli: Cli): void {
  command
    .argument('<topic>', 'topic to erase records from')
    .option('-k, --key <key>', 'erase the records with this key (repeatable)', repeated)
    .option('--key-base64 <base64>', 'erase the records with this Base64-encoded binary key (repeatable)', repeatable(base64))
    .option('--where <condition>', 'erase the records that match this SQL condition (DuckDB syntax)', once)
    .addOption(
      new Option(
        '--earlier <choice>',
        "if a key's newest record matches: erase its earlier records too, or keep them as its state",
      ).choices(['erase', 'keep']),
    )
    .option('--except <topic>', 'go on although this derived topic may keep rows that the erasure cannot find (repeatable)', repeated)
    .option('--dry-run', 'preview the matching records without erasing them')
    .option('-y, --yes', 'skip the preview and the confirmation prompt')
    .option('--wait', 'wait until the erasure completes, which takes a few minutes, and print its receipt')
    .option('--list', "list the topic's erasures")
    .option('--receipt <id>', "show an erasure's receipt, or its progress if it is still running")
  const warn = (warnings: readonly string[]): void => {
    for (const warning of warnings) cli.host.error(`bayou: warning: ${printable(warning)}\n`)
  }
  onBroker(command, cli, (session, options: Options, topic: string) => run(session, options, topic, warn))
}

function base64(text: string): string[] {
  if (Buffer.from(text, 'base64').toString('base64') !== text) throw new InvalidArgumentError('Expected Base64 with padding.')
  return [text]
}

function once(text: string, earlier?: string): string {
  if (earlier !== undefined) throw new InvalidArgumentError('Pass --where only once, and combine conditions with AND or OR.')
  return text
}

async function run(session: Session, options: Options, topic: string, warn: (warnings: readonly string[]) => void): Promise<void> {
  const { api, terminal, json, show, confirm } = session
  const { key = [], keyBase64 = [], where, earlier, except, dryRun = false, yes = false, wait = false, list = false, receipt } = options
  const keys = [...key, ...keyBase64.map(text => ({ base64: text }))]
  if ([keys.length > 0, where !== undefined, list, receipt !== undefined].filter(Boolean).length !== 1)
    throw usageError('pass exactly one of --key, --where, --list or --receipt', `For example: bayou erase ${topic} --key alice`)
  if (list) return await listErasures(session, topic)
  if (receipt !== undefined)
    return await report(session, topic, await api.call('GET /topics/:topic/erasures/:id', { topic, id: receipt }), wait)
  const request = { topic, earlier, except, ...(where === undefined ? { keys } : { where }) }
  terminal.progress(() => 'Searching the topic')
  if (dryRun || !yes) {
    const preview = await api.call('POST /topics/:topic/erasures/preview', request)
    terminal.progress(null)
    if (!json) printPreview(terminal, topic, preview)
    warn(preview.warnings)
    if (dryRun) return show(preview, () => undefined)
    // Unlike other commands, this one does not assume "yes" if there is no terminal to ask on.
    if (terminal.streams.stdin.isTTY !== true)
      throw usageError(
        'nothing was erased, because there is no terminal to confirm on',
        'Pass --yes to erase, or --dry-run to only preview.',
      )
    await confirm(`Erase ${counted(preview.records, 'record')} of ${topic}? This cannot be undone.`)
  }
  const { warnings, ...begun } = await api.call('POST /topics/:topic/erasures', request)
  terminal.progress(null)
  if (yes) warn(warnings)
  if (wait && !json) terminal.line(`The erasure ${begun.id} has started. It continues even if this command exits.`)
  await report(session, topic, begun, wait)
}

function printPreview(terminal: Terminal, topic: string, preview: ErasurePreview): void {
  const { records, partitions, quarantined } = preview
  terminal.line(`${counted(records, 'record')} of ${topic} ${records === 1 ? 'matches' : 'match'}.`)
  if (records > 0)
    terminal.table(
      ['PARTITION', 'RECORDS', 'FIRST', 'LAST'],
      partitions.map(one => [String(one.partition), one.records, one.firstOffset, one.lastOffset]),
    )
  printSideEffects(terminal, preview)
  if (quarantined > 0)
    terminal.line(`The erasure also deletes ${counted(quarantined, 'damaged object')} in quarantine/, regardless of content.`)
  printNotReached(terminal, preview)
}

function printSideEffects(terminal: Terminal, { sideEffects }: Pick<Erasure, 'sideEffects'>): void {
  for (const effect of sideEffects) terminal.line(effect)
}

function printMirrors(terminal: Terminal, { mirrors }: Pick<Erasure, 'mirrors'>): void {
  if (mirrors.length > 0)
    terminal.line(`Mirrors that have repeated it: ${mirrors.filter(({ isErased }) => isErased).length} of ${mirrors.length}`)
  for (const { clusterId, link, isErased } of mirrors)
    terminal.line(`- the link ${link} of the cluster ${clusterId}: ${isErased ? 'has its receipt' : 'not yet'}`)
}

function printDerived(terminal: Terminal, { derived }: Pick<Erasure, 'derived'>): void {
  if (derived.length > 0) terminal.line('Erased in derived topics:')
  for (const { topic, id, records } of derived) terminal.line(`- ${counted(records, 'record')} of ${topic}, with the receipt ${id}`)
}

function printNotReached(terminal: Terminal, { notReached }: Pick<Erasure, 'notReached'>): void {
  if (notReached.length > 0) terminal.line('Not reached:')
  for (const copy of notReached) terminal.line(`- ${copy}`)
}

function lastByteText({ lastByte }: Pick<Erasure, 'lastByte'>): string {
  const { state = 'unknown', at = null } = lastByte ?? {}
  if (at !== null) return state === 'gone' ? timeText(at)! : `not before ${timeText(at)}, when the bucket lets deleted objects expire`
  return state === 'kept' ? 'never: the bucket keeps versions for good' : 'not known: the bucket may keep deleted objects'
}

async function listErasures({ api, terminal, show }: Session, topic: string): Promise<void> {
  const { erasures } = await api.call('GET /topics/:topic/erasures', { topic })
  show({ erasures }, () =>
    terminal.table(
      ['ID', 'RECORDS', 'REQUESTED', 'BY', 'STEP', 'ENDED'],
      erasures.map(one => [one.id, one.records, timeText(one.requestedAt), one.requestedBy, one.step, timeText(one.endedAt)]),
    ),
  )
}

async function report(session: Session, topic: string, known: Erasure, waits: boolean): Promise<void> {
  const { terminal, show } = session
  const erasure = waits ? await receiptOf(session, topic, known) : known
  show(erasure, () => {
    terminal.fields({
      Erasure: erasure.id,
      Topic: erasure.topic,
      Records: erasure.records,
      'Selected by': selectionOf(erasure),
      Requested: `${timeText(erasure.requestedAt)} by ${erasure.requestedBy}`,
      ...(erasure.endedAt === null
        ? { Step: progressOf(erasure) }
        : { Ended: timeText(erasure.endedAt), 'Last byte gone': lastByteText(erasure) }),
    })
    printMirrors(terminal, erasure)
    printDerived(terminal, erasure)
    printSideEffects(terminal, erasure)
    if (erasure.endedAt === null) return terminal.line(`For the receipt: bayou erase ${topic} --receipt ${erasure.id} --wait`)
    printNotReached(terminal, erasure)
  })
}

async function receiptOf({ api, terminal }: Session, topic: string, known: Erasure): Promise<Erasure> {
  let erasure = known
  terminal.progress(() => `Erasing: ${progressOf(erasure)}`)
  for (let answeredMs = Date.now(); erasure.endedAt === null;) {
    await sleep(POLL_MS)
    try {
      erasure = await api.call('GET /topics/:topic/erasures/:id', { topic, id: known.id })
      answeredMs = Date.now()
    } catch (error) {
      if (!(error instanceof ApiError) || error.status < 500 || Date.now() - answeredMs > OUTAGE_MS) throw error
    }
  }
  return erasure
}

function selectionOf({ condition, queryWarnings }: Erasure): string {
  if (condition === 'where') return `a condition, with ${counted(queryWarnings, 'warning')}`
  if (condition === 'source') return 'an erasure in a topic that it was derived from'
  return condition === 'key' ? 'key' : 'the erasures that its backup lacked'
}

function progressOf({ step, waitsFor }: Erasure): string {
  return waitsFor === null ? stepTexts[step] : `${stepTexts[step]} (held up: ${waitsFor})`
}
