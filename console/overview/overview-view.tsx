import type { ReactNode } from 'react'
import type { Finding, Overview } from '../../src/contract/cluster.ts'
import { BrokerTable } from '../cluster/broker-table.tsx'
import { useApi } from '../lib/api.ts'
import { ago, bytes, count, duration, plural, sentence, sum } from '../lib/format.ts'
import { useSession } from '../lib/session.ts'
import { Badge, Card, Page, Stat, Stats } from '../ui/layout.tsx'
import { Loaded, Notice } from '../ui/states.tsx'
import { BackgroundWorkCard } from './background-work.tsx'
import { Bill } from './bill.tsx'
import { Charts } from './charts.tsx'
import { CheckAgain, Findings, wordsOf } from './findings.tsx'
import { FirstRecord } from './first-record.tsx'
import { GroupCount, LargestLags } from './largest-lags.tsx'

const healths = {
  ok: ['good', 'Healthy'],
  degraded: ['warning', 'Degraded'],
  down: ['danger', 'Down'],
  warning: ['warning', 'Needs attention'],
  error: ['danger', 'Needs attention'],
} as const
/** The doctor's checks make requests to the store, so they repeat rarely. */
const DOCTOR_MS = 300_000

/** The errors, and then the warnings. */
function graveOf(findings: readonly Finding[] = []): (Finding & { severity: 'error' | 'warning' })[] {
  return (['error', 'warning'] as const).flatMap(severity =>
    findings.flatMap(one => (one.severity === severity ? { ...one, severity } : [])),
  )
}

export function OverviewView(): ReactNode {
  const { mayCreateTopics } = useSession()
  const query = useApi('GET /overview', {}, { everyMs: 2000 })
  const doctor = useApi('GET /doctor', {}, { freshMs: DOCTOR_MS, everyMs: DOCTOR_MS, enabled: query.data !== undefined })
  const [gravest, ...others] = graveOf(doctor.data?.findings)
  // With all brokers ready, the doctor's gravest finding decides.
  const status = query.data && !query.error && (query.data.health.status === 'ok' ? (gravest?.severity ?? 'ok') : query.data.health.status)
  const health = status && !(status === 'ok' && doctor.isPending) && healths[status]
  const badge = health && (
    <Badge tone={health[0]} hasDot>
      {health[1]}
    </Badge>
  )
  return (
    <Page title="Overview" badges={badge} lead={query.data && <span className="mono">{query.data.store}</span>}>
      <Loaded query={query}>
        {overview => (
          <>
            {overview.health.reasons.map(reason => (
              <Notice key={reason} tone={overview.health.status === 'down' ? 'danger' : 'warning'} title={sentence(reason)} />
            ))}
            {gravest !== undefined && status === gravest.severity && (
              <Notice
                tone={healths[status][0]}
                title={`${gravest.subject}: ${wordsOf(gravest).message}`}
                action={<CheckAgain query={doctor} />}
              >
                Checked {ago(doctor.dataUpdatedAt)}.{' '}
                {others.length > 0 && `See Doctor below for ${plural(others.length, 'more finding')}. `}
                {wordsOf(gravest).advice}
              </Notice>
            )}
            {overview.topics === 0 && mayCreateTopics ? <FirstRecord /> : <Figures overview={overview} />}
            {overview.groups > 0 && <LargestLags />}
            <BackgroundWorkCard />
            {overview.topics > 0 && <Charts overview={overview} />}
            <div className="columns">
              <Findings query={doctor} />
              <Bill bill={overview.bill} brokers={overview.brokers} />
            </div>
            <Card title="Brokers" note="Topic and partition counts include internal topics.">
              <BrokerTable brokers={overview.brokers} />
            </Card>
          </>
        )}
      </Loaded>
    </Page>
  )
}

function Figures({ overview }: { overview: Overview }): ReactNode {
  const statuses = overview.brokers.flatMap(({ status }) => status ?? [])
  const waiting = sum(statuses, status => status.unflushedRecords)
  return (
    <Stats>
      <Stat label="Topics" note={plural(overview.partitions, 'partition')}>
        <a href="#/topics">{count(overview.topics)}</a>
      </Stat>
      <Stat
        label="Groups"
        note={plural(
          sum(statuses, status => status.connections),
          'client connection',
        )}
      >
        <a href="#/groups">
          <GroupCount all={overview.groups} />
        </a>
      </Stat>
      <Stat label="Table size" note="Parquet files in the object store">
        {bytes(sum(statuses, status => status.tableBytes))}
      </Stat>
      <Stat label="Table lag" note={waiting === 0 ? 'All records are flushed' : `${plural(waiting, 'record')} not yet flushed`}>
        {duration(1000 * Math.max(0, ...statuses.map(status => status.flushLagSeconds)))}
      </Stat>
    </Stats>
  )
}
