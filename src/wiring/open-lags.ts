/** Connects the measurement of lag to the leaders of partitions and to the metrics. */
import { withTimeout } from '../../storage/tasks/timeout.ts'
import type { Incarnation } from '../../storage/types.ts'
import type { Broker } from '../api/common/services.ts'
import { inChunks } from '../calls/calls.ts'
import type { Place, StartReads, TopicLogs } from '../groups/ports.ts'
import { AskReport } from '../http/api/broker/report-request.ts'
import { GroupLags, QUESTIONS_PER_REQUEST } from '../lag/group-lags.ts'
import type { AskLeader } from '../lag/group-lags.ts'
import { RecordTimes } from '../lag/record-times.ts'
import type { Answer } from '../lag/record-times.ts'
import { watchGroupLag } from '../metrics/group-lag.ts'
import { unanswered } from '../peers/peer-connection.ts'
import { remoteLeaderOf } from '../share/topic-leaders.ts'

const TIMEOUT_MS = 10_000

type Sources = Pick<Broker, 'env' | 'loggers' | 'journal' | 'topics' | 'engine' | 'leaders' | 'peers'>

export function openLags(broker: Broker): { groupLags: GroupLags; recordTimes: RecordTimes } {
  const { ask, recordTimes } = leaderQuestions(broker)
  const groupLags = new GroupLags(broker, ask)
  watchGroupLag(broker.metrics.registry, groupLags)
  return { groupLags, recordTimes }
}

export function startReadsFrom(sources: Sources): TopicLogs['startReadsOf'] {
  const { ask } = leaderQuestions(sources)
  return async (places, id) => {
    const found = new Map<Place, StartReads>()
    const byLeader = Map.groupBy(places, place => remoteLeaderOf(sources, place)?.broker.incarnation ?? null)
    const askAbout = async ([leader, all]: [Incarnation | null, Place[]]): Promise<void> => {
      // The id makes a question up to twice as long.
      for (const some of inChunks(all, QUESTIONS_PER_REQUEST / 2)) {
        const answers = await ask(
          leader,
          some.map(({ topicId, partition }) => [topicId, partition, null, id]),
        )
        for (const [at, answer] of answers?.entries() ?? []) if (answer?.startReads) found.set(some[at]!, answer.startReads)
      }
    }
    await Promise.all(Array.from(byLeader, askAbout))
    return found
  }
}

function leaderQuestions({ env, loggers, topics, engine, leaders, peers }: Sources): { ask: AskLeader; recordTimes: RecordTimes } {
  const log = loggers.of('groups')
  const recordTimes = new RecordTimes({ clock: env.clock, log, topics, engine, brokerCount: () => leaders.brokers().length })
  const ask: AskLeader = async (leader, questions) => {
    if (leader === null) {
      const answers = await withTimeout(env.clock, TIMEOUT_MS, recordTimes.answer(questions))
      return Array.isArray(answers) ? answers : null
    }
    const request = { name: 'recordTimes', argument: JSON.stringify(questions) }
    const response = await peers.send(leader, AskReport, 0, request, TIMEOUT_MS, request.name).catch(unanswered)
    return response && (JSON.parse(new TextDecoder().decode(response.json)) as (Answer | null)[] | null)
  }
  return { ask, recordTimes }
}
