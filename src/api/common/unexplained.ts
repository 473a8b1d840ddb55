/** Logs why a topic refuses a request, for APIs whose responses have no field for an error message. */
import type { TopicRecord } from '../../../storage/journal/entries.ts'
import type { Obstacle } from '../../../storage/journal/obstacles.ts'
import { codeOf } from '../../topics/topic-outcome.ts'
import { RateLimiter } from '../../logging/logging.ts'
import type { Broker } from './services.ts'

const limiters = new WeakMap<Broker['env'], RateLimiter>()

/** Logs the obstacle, and returns its error code. */
export function loggedRefusal({ env, log }: Broker, api: string, { name: topic }: TopicRecord, obstacle: Obstacle): number {
  const admitted = limiters.getOrInsertComputed(env, () => new RateLimiter(env.clock)).admit(`${api} ${topic}`)
  if (admitted !== null) log.warn({ api, topic, reason: obstacle.reason, ...admitted }, 'a topic refuses a request')
  return codeOf(obstacle)
}
