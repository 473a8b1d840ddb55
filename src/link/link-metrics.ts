/** The metrics of links. A broker registers them when it starts its first link. */
import { Counter, Gauge } from 'prom-client'
import type { Registry } from 'prom-client'
import type { Journal } from '../../storage/journal/journal.ts'
import { isMirror } from '../../storage/journal/links.ts'
import { doubtOf } from './halted-mirrors.ts'
import { topicsOfLink } from './mirror-changes.ts'
import type { LinkedTopic } from './mirror-changes.ts'
import type { LinkReport } from './reports.ts'

export class LinkMetrics {
  readonly copiedBytes: Counter
  readonly forwardedBytes: Counter

  constructor(registry: Registry, journal: Journal, reports: () => readonly (readonly [link: string, report: LinkReport])[]) {
    const common = { labelNames: ['link'], registers: [registry] }
    this.copiedBytes = new Counter({
      ...common,
      labelNames: ['link', 'replica'],
      name: 'bayou_link_copied_bytes_total',
      help: 'Bytes of record batches copied from the source cluster, by replica type (leader or follower).',
    })
    this.forwardedBytes = new Counter({
      ...common,
      name: 'bayou_link_forwarded_bytes_total',
      help: 'Bytes of record batches that this broker forwarded from producers and that the source cluster accepted.',
    })
    const gauge = (name: string, help: string, valueOf: (report: LinkReport, link: string) => number | null): void => {
      const made: Gauge = new Gauge({
        ...common,
        name,
        help,
        collect(): void {
          made.reset()
          for (const [link, report] of reports()) {
            const value = valueOf(report, link)
            if (value !== null) made.set({ link }, value)
          }
        },
      })
    }
    gauge(
      'bayou_link_lag_offsets',
      "Number of offsets by which this broker's mirror topics lag behind the last known end offsets of their source.",
      ({ partitions }) => partitions.reduce((sum, { end, sourceEnd }) => sum + Math.max(0, (sourceEnd ?? end) - end), 0),
    )
    const mirrorsOf = (link: string): LinkedTopic[] => topicsOfLink(journal.state, link).filter(isMirror)
    gauge(
      'bayou_link_problems',
      'Partitions, topics and synchronization tasks of a link that are currently failing.',
      ({ partitions, sync }, link) => {
        const problems = [
          ...partitions.map(({ problem }) => problem),
          sync?.problem ?? null,
          sync?.groupsProblem ?? null,
          sync?.schemas?.problem ?? null,
          ...(sync === null ? [] : mirrorsOf(link).map(({ name, mirror }) => doubtOf(name, mirror))),
        ]
        return problems.filter(problem => problem !== null).length + (sync?.topicProblems.length ?? 0)
      },
    )
    gauge(
      'bayou_link_paused_topics',
      'Mirror topics that receive no records because their link is paused. Only the first coordinator reports it.',
      ({ sync }, link) => (sync === null ? null : journal.state.links.get(link)?.paused === true ? mirrorsOf(link).length : 0),
    )
    gauge(
      'bayou_link_stopped_topics',
      'Mirror topics that stopped because continuing would leave a gap. Only the first coordinator reports it.',
      ({ sync }, link) => (sync === null ? null : mirrorsOf(link).filter(({ mirror }) => mirror.state === 'stopped').length),
    )
    gauge(
      'bayou_link_left_behind_offsets',
      'Number of offsets in the sources of promoted topics that were never copied. Only the first coordinator reports it.',
      ({ sync }) => (sync === null ? null : sync.leftBehind.reduce((sum, [, offsets]) => sum + offsets, 0)),
    )
  }

  /** Starts a link's counters at 0. If a counter first appeared with a value, `rate()` would miss those bytes. */
  begin(link: string): void {
    this.copiedBytes.inc({ link, replica: 'leader' }, 0)
    this.forwardedBytes.inc({ link }, 0)
  }
}
