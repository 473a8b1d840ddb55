/**
 * Reports of what only one broker knows, and the functions that request them from other brokers. Reports are JSON, and must stay readable
 * for other releases.
 */
import { withoutPasswords } from '../../../config/printable.ts'
import { sections, settingOf } from '../../../config/settings.ts'
import type { LiveBroker } from '../../../cluster/leaders.ts'
import type { Question } from '../../../lag/record-times.ts'
import { probeSource } from '../../../link/admin/probe.ts'
import type { SourceSettings } from '../../../link/source/source.ts'
import type { TableStatus } from '../../http-source.ts'
import type { SettingEntry } from '../../../contract/cluster.ts'
import { autoCreatorsReport } from './auto-creators.ts'
import { backgroundReport } from './background-report.ts'
import { doctorReport } from './doctor-report.ts'
import type { AdminParts } from './parts.ts'
import { askPeer } from './report-request.ts'
import { shardBytesReport } from './shard-bytes.ts'
import { statusReport } from './status.ts'
import { transactionsReport } from './transactions-report.ts'
import { usageReport } from './usage.ts'

const LAG_WAIT_MS = 2000

/** Clients may filter settings by `section`, so it keeps these values although the titles in the help and the manual differ. */
const sectionKeys: Readonly<Record<string, string>> = {
  General: 'The process',
  'Multiple brokers': 'Several brokers',
  'Write-ahead log (lane settings)': 'Lanes (the write-ahead log)',
}

const reports = {
  status: statusReport,
  usage: usageReport,
  history: ({ history }: AdminParts) => history.samples(),
  doctor: doctorReport,
  background: backgroundReport,
  duties: async ({ broker }: AdminParts) => broker.engine.duties.list(),
  settings: async ({ broker: { config, configOrigins } }: AdminParts): Promise<SettingEntry[]> =>
    sections.flatMap(({ title, names }) =>
      names.map(name => {
        const setting = settingOf(name)
        const isSecret = setting.secret === true
        return {
          name,
          value: isSecret ? null : withoutPasswords(setting.format(config[name])),
          default: setting.format(setting.default),
          isDefault: (configOrigins[name] ?? 'default') === 'default',
          isSecret,
          section: sectionKeys[title] ?? title,
          doc: setting.doc,
        }
      }),
    ),
  /** The flush status of a topic's table, for the shards that this broker serves. */
  flushes: async ({ source }: AdminParts, topic: string): Promise<TableStatus | null> => (await source.topic(topic))?.table ?? null,
  declarations: async ({ declarationsDigest }: AdminParts) => declarationsDigest(),
  autoCreators: autoCreatorsReport,
  shardBytes: shardBytesReport,
  transactions: transactionsReport,
  derived: async ({ derivedProblems }: AdminParts) => derivedProblems(),
  recordTimes: ({ recordTimes }: AdminParts, questions: string) => recordTimes.answer(JSON.parse(questions) as Question[]),
  recordTimesInMemory: ({ recordTimes }: AdminParts, questions: string) => recordTimes.answer(JSON.parse(questions) as Question[], false),
  groupLag: ({ groupLags }: AdminParts, id: string) => groupLags.ofGroup(id, LAG_WAIT_MS),
  emptyLags: ({ groupLags }: AdminParts) => groupLags.empty(LAG_WAIT_MS),
  derivedNotes: async ({ derivedNotes }: AdminParts) => derivedNotes(),
  viewRefreshed: async ({ viewRefreshed }: AdminParts, name: string) => viewRefreshed(name) ?? true,
  link: ({ broker }: AdminParts, name: string) => broker.links.report(name),
  linkSync: ({ broker }: AdminParts, name: string) => broker.links.sync(name),
  linkProbe: ({ broker }: AdminParts, settings: string) => probeSource(JSON.parse(settings) as SourceSettings, broker),
} satisfies Record<string, (parts: AdminParts, argument: string) => Promise<unknown>>

type Name = keyof typeof reports
type Report<N extends Name> = Awaited<ReturnType<(typeof reports)[N]>>

const TIMEOUT_MS = 3000

/** Produces a report of this broker. Returns null for an unknown name. */
export async function ownReport(parts: AdminParts, name: string, argument: string): Promise<unknown> {
  return Object.hasOwn(reports, name) ? await reports[name as Name](parts, argument) : null
}

/** Gets a report from a broker, which may be this one. Returns null if that broker does not answer. */
export async function askBroker<N extends Name>(
  parts: AdminParts,
  { incarnation }: LiveBroker,
  name: N,
  argument = '',
  timeoutMs = TIMEOUT_MS,
): Promise<Report<N> | null> {
  const { broker } = parts
  if (incarnation === broker.engine.incarnation) return (await ownReport(parts, name, argument)) as Report<N>
  return (await askPeer(broker.peers, incarnation, name, argument, timeoutMs)) as Report<N> | null
}

/** Asks every live broker. */
export async function askAll<N extends Name>(
  parts: AdminParts,
  name: N,
  argument = '',
  timeoutMs = TIMEOUT_MS,
): Promise<{ broker: LiveBroker; report: Report<N> | null }[]> {
  const brokers = parts.broker.leaders.brokers().toSorted((a, b) => a.brokerId - b.brokerId)
  return await Promise.all(brokers.map(async broker => ({ broker, report: await askBroker(parts, broker, name, argument, timeoutMs) })))
}
