/** Connects the measurement of lag to the leaders of partitions and to the metrics. */
import { withTimeout } from '../../storage/tasks/timeout.ts'
import type { Broker } from '../api/common/services.ts'
import { AskReport } from '../http/api/broker/report-request.ts'
import { GroupLags } from '../lag/group-lags.ts'
import type { AskLeader } from '../lag/group-lags.ts'
import { RecordTimes } from '../lag/record-times.ts'
import type { Answer } from '../lag/record-times.ts'
import { watchGroupLag } from '../metrics/group-lag.ts'
import { unanswered } from '../peers/peer-connection.ts'

const TIMEOUT_MS = 10_000

export function openLags(broker: Broker): { groupLags: GroupLags; recordTimes: RecordTimes } {
  const { env, loggers, topics, engine, leaders, peers } = broker
  const log = loggers.of('groups')
  const recordTimes = new RecordTimes({ clock: env.clock, log, topics, engine, brokerCount: () => leaders.brokers().length })
  const ask: AskLeader = async (leader, questions, mayUseStore) => {
    if (leader === null) {
      const answers = await withTimeout(env.clock, TIMEOUT_MS, recordTimes.answer(questions, mayUseStore))
      return Array.isArray(answers) ? answers : null
    }
    const request = { name: mayUseStore ? 'recordTimes' : 'recordTimesInMemory', argument: JSON.stringify(questions) }
    const response = await peers.send(leader, AskReport, 0, request, TIMEOUT_MS, request.name).catch(unanswered)
    return response && (JSON.parse(new TextDecoder().decode(response.json)) as (Answer | null)[] | null)
  }
  const groupLags = new GroupLags(broker, ask)
  watchGroupLag(broker.metrics.registry, groupLags)
  return { groupLags, recordTimes }
}
