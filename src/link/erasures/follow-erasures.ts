/** The request with which a link asks another Bayou for the erasures of its topics. Kafka has no such API. */
import { defineApi } from '../../../protocol/schema/api.ts'
import { array, int16, int32, int64, string, struct, topicUuid, uuid } from '../../../protocol/schema/field.ts'

/** The client id of a link is this prefix and the link's name. ApiVersions lists FollowErasures only for such clients. */
export const LINK_CLIENT_PREFIX = 'bayou-link-'

export const FollowErasures = defineApi({
  key: 1040,
  name: 'FollowErasures',
  versions: [0, 0],
  flexible: Infinity,
  request: struct({
    clusterId: string,
    link: string,
    /** All mirrors of the link, by the ids of their topics at the source. `ageMs` is the time since the mirror was created. */
    mirrors: array(struct({ topicId: topicUuid, ageMs: int64 })),
    /** Erasures that the link is repeating, and those that have ended since its last request. */
    running: array(uuid),
    ended: array(uuid),
  }),
  response: struct({
    errorCode: int16,
    /**
     * Some of the erasures that the link has to repeat. `bounds` is a flat list of a partition's offset ranges, ascending: the start
     * (inclusive) and the end (exclusive) of each. `condition` is the order's `earlier` if it has one.
     */
    erasures: array(
      struct({ id: uuid, topicId: topicUuid, condition: string, positions: array(struct({ partition: int32, bounds: array(int64) })) }),
    ),
  }),
})
