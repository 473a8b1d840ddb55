/** Connects the measurement of lag to the leaders of partitions and to the metrics. */
import { withTimeout } from '../../storage/tasks/timeout.ts'
import type { Broker } from '../api/common/services.ts'
import { AskReport } from '../http/api/broker/report-request.ts'
import { GroupLags } from '../lag/group-lags.ts'
import { RecordTimes } from '../lag/record-times.ts'
import type { Answer } from '../lag/record-times.ts'
import { watchGroupLag } from '../metrics/group-lag.ts'
import { unanswered } from '../peers/peer-connection.ts'

const TIMEOUT_MS = 10_000

export function openLags(broker: Broker): { groupLags: GroupLags; recordTimes: RecordTimes } {
  const { env, log, topics, engine, leaders, peers, metrics } = broker
  const recordTimes = new RecordTimes({ clock: env.clock, log, topics, engine, brokerCount: () => leaders.brokers().length })
  const groupLags = new GroupLags(broker, async (leader, questions) => {
    if (leader === null) {
      const answers = await withTimeout(env.clock, TIMEOUT_MS, recordTimes.answer(questions))
      return Array.isArray(answers) ? answers : null
    }
    const request = { name: 'recordTimes', argument: JSON.stringify(questions) }
    const response = await peers.send(leader, AskReport, 0, request, TIMEOUT_MS, request.name).catch(unanswered)
    return response && (JSON.parse(new TextDecoder().decode(response.json)) as (Answer | null)[] | null)
  })
  watchGroupLag(metrics.registry, groupLags)
  return { groupLags, recordTimes }
}
