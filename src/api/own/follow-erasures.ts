// FollowErasures (1040), v0. Bayou's own.
// A link of another cluster reports its mirrors and the erasures that it has repeated, and gets the offsets of those that it has not (ADR 28).
// Topics for which its user lacks READ are left out.
import { isDeepStrictEqual } from 'node:util'
import { KafkaError } from '../../../protocol/errors.ts'
import type { RequestOf, ResponseOf } from '../../../protocol/schema/api.ts'
import { readOrder } from '../../../storage/erasure/documents.ts'
import { CLOCKS_MS, FOLLOWERS_MAX, dueErasures, listFollowers, readFollower, writeFollower } from '../../../storage/erasure/followers.ts'
import type { Follower } from '../../../storage/erasure/followers.ts'
import { StoreError } from '../../../storage/objects/object-store.ts'
import { FollowErasures } from '../../link/erasures/follow-erasures.ts'
import { principalText } from '../../security/principal.ts'
import type { RequestContext } from '../../server/handler.ts'
import type { ApiHandler, Broker } from '../common/services.ts'

type Request = RequestOf<typeof FollowErasures>
type Response = ResponseOf<typeof FollowErasures>

const NAME = /^[\w-]{1,64}$/
/** Limits of one response. The erasure that reaches either limit is the last one included. */
const ERASURES_MAX = 32
const BOUNDS_MAX = 400_000

export const followErasures: ApiHandler<Request, Response> = {
  api: FollowErasures,
  versions: [0, 0],
  oneAtATime: true,

  async handle(request, broker, context) {
    if (!NAME.test(request.clusterId) || !NAME.test(request.link)) return refused(KafkaError.INVALID_REQUEST)
    try {
      return await answer(request, broker, context)
    } catch (error) {
      if (error instanceof StoreError) return refused(KafkaError.KAFKA_STORAGE_ERROR)
      throw error
    }
  },

  onError: (_request, errorCode) => refused(errorCode),
}

async function answer(request: Request, broker: Broker, context: RequestContext): Promise<Response> {
  const { engine, journal, env, authorizer, leaders } = broker
  const { store } = engine
  await leaders.refresh()
  const access = authorizer?.accessOf(context.principal, context.clientHost)
  const name = { clusterId: request.clusterId, link: request.link, principal: principalText(context.principal) }
  const readable = request.mirrors.filter(({ topicId }) => {
    const topic = journal.state.topics.get(topicId)
    return topic !== undefined && (access?.can('READ', 'TOPIC', topic.name) ?? true)
  })
  const known = await readFollower(store, name)
  if (known === null && readable.length === 0) return { errorCode: KafkaError.NONE, erasures: [] }
  if (known === null && (await listFollowers(store)).length >= FOLLOWERS_MAX) return refused(KafkaError.POLICY_VIOLATION)
  // The store has one object for each link that follows erasures. Keep a mirror's stored creation time unless the mirror was recreated, so
  // that this object is not rewritten for each request.
  const mirrors = readable.map(({ topicId, ageMs }) => {
    const [before, madeMs] = [known?.mirrors.get(topicId), Math.max(0, Math.floor(env.clock.now() - Math.max(0, ageMs)))]
    return [topicId, before !== undefined && Math.abs(madeMs - before) < CLOCKS_MS ? before : madeMs] as const
  })
  const reported: Follower = { ...name, mirrors: new Map(mirrors), ended: known?.ended ?? new Set() }
  const due = await dueErasures(store, journal.state, reported)
  const [ended, running] = [new Set(request.ended), new Set(request.running)]
  const follower = { ...reported, ended: new Set([...reported.ended, ...due.map(({ id }) => id).filter(id => ended.has(id))]) }
  if (!isDeepStrictEqual(follower, known)) await writeFollower(store, follower)

  const erasures: Response['erasures'][number][] = []
  let boundCount = 0
  for (const erasure of due.filter(({ id }) => !ended.has(id) && !running.has(id))) {
    const { positions, ...order } = await readOrder(store, erasure)
    const condition = order.earlier ?? order.condition
    for (const bounds of positions.values()) boundCount += bounds.length
    erasures.push({ ...erasure, condition, positions: Array.from(positions, ([partition, bounds]) => ({ partition, bounds })) })
    if (erasures.length >= ERASURES_MAX || boundCount >= BOUNDS_MAX) break
  }
  return { errorCode: KafkaError.NONE, erasures }
}

function refused(errorCode: number): Response {
  return { errorCode, erasures: [] }
}
