/** Collects and answers the partitions that a request names, without blocking the event loop. */
import { TimeSlice } from '../../../storage/tasks/time-slices.ts'
import { RequestLimitError } from '../../server/handler.ts'
import { answerGroupsInSlices } from './in-slices.ts'
import type { Broker } from './services.ts'

/** The partitions of a request by topic and index. */
export type NamedPartitions<Partition> = ReadonlyMap<string, ReadonlyMap<number, Partition>>

/** The time slice is checked only once per this many partitions, to save reads of the clock. */
const STEP_PARTITIONS = 256

/**
 * Collects the partitions of a request, in time slices. If a partition is named twice, the last entry counts. Rejects with
 * RequestLimitError if the request names more partitions than the broker can have, because the response could be much larger than the
 * request.
 */
export async function namedPartitions<Partition>(
  topics: Iterable<readonly [topic: string, partitions: readonly Partition[]]>,
  indexOf: (partition: Partition) => number,
  { config, env }: Broker,
): Promise<NamedPartitions<Partition>> {
  const named = new Map<string, Map<number, Partition>>()
  const timeSlice = new TimeSlice(env.clock)
  let count = 0
  for (const [topic, partitions] of topics) {
    if (count + partitions.length > config['broker.partitions.max']) {
      throw new RequestLimitError('the request names more partitions than the broker may have')
    }
    if (timeSlice.isOver) await timeSlice.next()
    const known = named.getOrInsertComputed(topic, () => new Map())
    for (const partition of partitions) {
      if (++count % STEP_PARTITIONS === 0 && timeSlice.isOver) await timeSlice.next()
      known.set(indexOf(partition), partition)
    }
  }
  return named
}

/** Answers each partition, in time slices. `topicResult` combines the answers of a topic. */
export async function answerPartitions<Partition, Answer, Result>(
  named: NamedPartitions<Partition>,
  { env }: Broker,
  answer: (topic: string, partition: Partition) => Answer | Promise<Answer>,
  topicResult: (topic: string, answers: readonly Answer[]) => Result,
): Promise<Result[]> {
  const answers = await answerGroupsInSlices(
    named,
    ([, partitions]) => partitions.values(),
    env.clock,
    (partition, [topic]) => answer(topic, partition),
  )
  return Array.from(named.keys(), (topic, i) => topicResult(topic, answers[i]!))
}
