/**
 * Reports the background work of the whole cluster. A caller that may monitor gets the figures. To see topic names, erasures, duties or
 * error texts, it needs the same rights as for the routes that list them.
 */
import { onCluster, onTopic, toMonitor } from '../../../callers/caller.ts'
import type { BackgroundWork } from '../../../contract/background.ts'
import { erasureResource } from '../../../contract/erasures.ts'
import { unknownBackup } from './background-report.ts'
import type { BrokerContext } from './context.ts'
import { erasuresUnderWay } from './erasure-progress.ts'
import { askAll } from './reports.ts'

/** Maintenance counts as late after this time, as in the alert BayouMaintenanceLags. */
const MAINTENANCE_LATE_MS = 900_000

export async function backgroundWorkOf({ parts, caller, clock }: BrokerContext): Promise<BackgroundWork> {
  const answers = await askAll(parts, 'background')
  const reports = answers.flatMap(({ broker: { brokerId }, report }) => (report === null ? [] : [{ brokerId, ...report }]))
  // If the first coordinator does not answer, fall back on this broker's copy of the journal.
  const { backup, erasures } = reports.find(({ coordinated }) => coordinated !== null)?.coordinated ?? {
    backup: unknownBackup,
    erasures: erasuresUnderWay(parts.broker.journal.state, clock.now()),
  }
  // Some duties fail on every broker alike, so each subject is listed once.
  const duties = [...new Map(reports.flatMap(report => report.duties).map(duty => [duty.subject, duty])).values()]
  const busy = reports.filter(({ maintenance }) => maintenance.tables > 0)
  const [slowest] = busy.toSorted((a, b) => b.maintenance.lagMs - a.maintenance.lagMs)
  const { lagMs = 0, topic = null } = slowest?.maintenance ?? {}

  const showsDetails = caller.permission.allows('records')
  const mayListDuties = showsDetails && caller.may(onCluster('DESCRIBE'))
  // The name of a purged topic is unknown here, so only a right on all topics covers its erasure.
  const listed = erasures.filter(erasure => showsDetails && caller.may(onTopic('DESCRIBE', erasureResource(erasure.topic ?? ''))))
  return {
    backup: mayListDuties ? backup : { ...backup, target: null, error: null },
    erasures: listed,
    maintenance: {
      tables: busy.reduce((sum, { maintenance }) => sum + maintenance.tables, 0),
      lagSeconds: lagMs / 1000,
      isLate: lagMs > MAINTENANCE_LATE_MS,
      brokerId: slowest?.brokerId ?? null,
      topic: topic !== null && caller.may(toMonitor(topic)) ? topic : null,
    },
    duties: mayListDuties ? duties : [],
    hidden: { erasures: erasures.length - listed.length, duties: mayListDuties ? 0 : duties.length },
    unanswered: answers.flatMap(({ broker, report }) => (report === null ? [broker.brokerId] : [])),
  }
}
