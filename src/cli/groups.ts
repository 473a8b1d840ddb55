/** `bayou groups`: list, describe, reset and delete. */
import { setTimeout as sleep } from 'node:timers/promises'
import type { Command } from 'commander'
import { ApiError } from '../contract/api-error.ts'
import { deletedUnreadText, effectsText } from '../contract/group-texts.ts'
import type { LagTrend } from '../contract/groups.ts'
import type { Output } from '../contract/routes.ts'
import { partialCommits } from '../lag/partial-commits.ts'
import { topicOfDerivedId } from '../security/derived-clients.ts'
import { position, repeatable, wholeNumber } from './arguments.ts'
import type { Position } from './arguments.ts'
import { subcommandsOf } from './help.ts'
import type { Cli } from './host.ts'
import { offsetBeyondEnd } from './reading/reading.ts'
import { Retries } from './reading/retries.ts'
import { onBroker, yesOption } from './session.ts'
import type { Session } from './session.ts'
import type { Cell } from './terminal/terminal.ts'
import { counted, secondsText } from './terminal/units.ts'

interface ResetOptions {
  readonly to: Position
  readonly topic?: string
  readonly partition?: number[]
  readonly preview?: boolean
  readonly dryRun?: boolean
}

const RESET = 'POST /groups/:group/reset'
const WATCH_MS = 2000

export function groups(command: Command, cli: Cli): void {
  const sub = subcommandsOf(command, { group: 'group id' })
  onBroker(
    sub('list', 'list groups of all types and their lag')
      .alias('ls')
      .option('-t, --topic <name>', 'list only groups that consume this topic')
      .option('-a, --all', 'include the internal groups of derived topics'),
    cli,
    list,
  )
  onBroker(
    sub('describe <group>', "show a group's members, and its offset and lag for each partition").option(
      '-w, --watch',
      'show it again every two seconds, until Ctrl-C',
    ),
    cli,
    (session, { watch }: { watch?: boolean }, group: string) => (watch === true ? keepDescribing : describe)(session, group),
  )
  onBroker(
    sub('reset <group>', 'reset the offsets of a group that has no active members')
      .requiredOption(
        '--to <position>',
        'new position: earliest, latest, an offset, a shift from the committed offset (-100, +5), a duration ago (15m) or a timestamp (required)',
        position,
      )
      .option('-t, --topic <name>', 'reset only this topic (default: all topics for which the group has committed offsets)')
      .option(
        '-p, --partition <numbers>',
        'comma-separated partitions of --topic to reset (default: all)',
        repeatable(text => text.split(',').map(wholeNumber)),
      )
      .option('--preview', 'show the new offsets without applying them')
      .option('--dry-run', 'alias for --preview')
      .option(...yesOption),
    cli,
    reset,
  )
  onBroker(
    sub('delete <group...>', 'delete groups that have no active members, and their committed offsets').option(...yesOption),
    cli,
    remove,
  )
}

async function list({ api, terminal, show }: Session, { topic, all }: { topic?: string; all?: boolean }): Promise<void> {
  const found = await api.callPreferringHttp('GET /groups', { topic })
  const result = { groups: found.groups.filter(({ id }) => all === true || topicOfDerivedId(id) === null) }
  show(result, () =>
    terminal.table(
      ['GROUP', 'TYPE', 'STATE', 'MEMBERS', 'LAG', 'TOPICS'],
      result.groups.map(({ id, type, state, members, lag, isAtLeast, topics }) => [
        id,
        type,
        stateCell(state),
        members,
        lagCell(lag, isAtLeast),
        topics.join(',') || null,
      ]),
    ),
  )
}

async function keepDescribing(session: Session, group: string): Promise<void> {
  const { terminal } = session
  const retries = new Retries(terminal)
  const show: Session['show'] = (result, print) =>
    session.show(result, () => {
      terminal.newScreen()
      print()
    })
  while (!terminal.closed.signal.aborted) {
    await describe({ ...session, show }, group).then(
      () => retries.noteSuccess(),
      (error: unknown) => retries.after(error),
    )
    await sleep(WATCH_MS)
  }
}

async function describe({ api, terminal, show }: Session, group: string): Promise<void> {
  const detail = await api.callPreferringHttp('GET /groups/:group', { group })
  const { type, state, assignor, members, lag, lagSeconds, partitions, trend, committedAt, deletedUnread = 0 } = detail
  const clientIds = new Map(members.map(({ id, clientId }) => [id, clientId]))
  const causes = detail.causes ?? (lag === 0 ? [] : undefined)
  show({ ...detail, causes }, () => {
    terminal.fields({
      Group: group,
      Type: type,
      State: stateCell(state),
      Assignor: assignor || null,
      Members: members.length,
      Lag: lagCell(lag, detail.isAtLeast),
      Behind: secondsText(lagSeconds),
      ...(trend !== undefined && { Trend: trendText(trend) }),
      ...(typeof committedAt === 'number' && { Commit: `${secondsText(Math.max(0, Date.now() - committedAt) / 1000)} ago` }),
      ...(causes === undefined && { Cause: 'unknown: it needs the HTTP port (--url), and an answer from each broker' }),
    })
    const skips = (detail.uncommitted ?? []).map(one => partialCommits(one.topic, one.partitions))
    for (const { message, advice } of [...(causes ?? []), ...(deletedUnread > 0 ? [deletedUnreadText(deletedUnread)] : []), ...skips])
      for (const text of ['', message, advice]) terminal.line(text)
    terminal.section(
      ['TOPIC', 'PARTITION', 'OFFSET', 'END', 'LAG', 'BEHIND', 'CLIENT'],
      partitions.map(one => [
        one.topic,
        one.partition,
        one.offset,
        one.endOffset,
        one.lag,
        secondsText(one.lagSeconds),
        clientIds.get(one.member ?? '') ?? null,
      ]),
    )
    terminal.section(
      ['MEMBER', 'CLIENT', 'HOST', 'PARTITIONS'],
      members.map(({ id, clientId, host, assignment }) => [
        id,
        clientId,
        host,
        assignment.reduce((sum, one) => sum + one.partitions.length, 0),
      ]),
    )
  })
}

async function reset({ api, terminal, json, show, confirm }: Session, options: ResetOptions, group: string): Promise<void> {
  const input = { group, to: options.to, topic: options.topic, partitions: options.partition }
  const print = ({ partitions, effects, isNew }: Output<typeof RESET>): void => {
    terminal.table(
      ['TOPIC', 'PARTITION', 'FROM', 'TO', 'LAG'],
      partitions.map(({ topic, partition, from, to, lag }) => [topic, partition, from, to, lag]),
    )
    if (effects !== undefined && (!isNew || (effects.older?.records ?? 0) > 0)) terminal.line(effectsText(effects))
  }
  const isPreviewOnly = options.preview === true || options.dryRun === true
  const isPreviewShown = terminal.streams.stdin.isTTY === true && !json
  const preview = await api
    .callPreferringHttp(RESET, { ...input, preview: true, explain: isPreviewOnly || isPreviewShown })
    .catch((error: unknown) => {
      if (!(error instanceof ApiError) || error.code !== 'GROUP_ID_NOT_FOUND') throw error
      throw new ApiError(
        error.status,
        error.code,
        error.message,
        'Pass --topic to create the group, or run bayou groups list to see the groups.',
      )
    })
  const end = preview.partitions.reduce((most, { to, lag }) => Math.max(most, to + lag), 0)
  if (typeof input.to === 'object' && 'offset' in input.to && input.to.offset > end) throw offsetBeyondEnd('--to', input.to.offset, end)
  if (preview.isNew) terminal.inform(`there is no group ${group} yet, so this reset creates it. bayou groups list shows the others`)
  if (isPreviewOnly) {
    return show(preview, () => {
      print(preview)
      terminal.note('Nothing was changed.')
    })
  }
  if (isPreviewShown) print(preview)
  await confirm(`Set the offsets of ${group} in ${counted(preview.partitions.length, 'partition')}?`)
  const result = await api.call(RESET, input)
  show(result, () => {
    // Print the offsets again if they differ from the preview: records may have arrived while the prompt was open.
    if (!isPreviewShown || result.partitions.some(({ to }, at) => to !== preview.partitions[at]?.to)) print(result)
    terminal.line(result.isNew ? `Created the group ${group}, and set its offsets.` : `Set the offsets of ${group}.`)
  })
}

async function remove({ api, terminal, json, show, confirm }: Session, _: object, given: string[]): Promise<void> {
  const ids = [...new Set(given)]
  await confirm(`Delete ${ids.join(', ')} and all committed offsets?`)
  for (const group of ids) {
    await api.call('DELETE /groups/:group', { group })
    if (!json) terminal.line(`Deleted the group ${group}.`)
  }
  show({ deleted: ids }, () => undefined)
}

function lagCell(lag: number | null, isAtLeast = false): Cell {
  return isAtLeast && lag !== null ? `at least ${lag}` : lag
}

function trendText({ direction, consumedPerSecond, arrivedPerSecond, secondsToCatchUp }: LagTrend): string {
  const rate = (count: number): string => count.toLocaleString('en-US', { maximumFractionDigits: count < 10 ? 1 : 0 })
  const rates =
    consumedPerSecond === null || arrivedPerSecond === null
      ? ''
      : `: ${rate(consumedPerSecond)} records/s consumed, ${rate(arrivedPerSecond)} arriving`
  const left = secondsToCatchUp === null ? '' : `, about ${secondsText(secondsToCatchUp)} left`
  return direction === null ? 'unknown' : `${direction.replace('-', ' ')}${rates}${left}`
}

function stateCell(state: string): Cell {
  return { text: state, style: state === 'Stable' ? 'green' : state === 'Empty' ? 'dim' : 'yellow' }
}
