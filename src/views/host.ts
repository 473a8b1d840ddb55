/** What views need of a broker. The HTTP API supplies it, because it knows how to run a query with the rights of a user. */
import type { FreshTables } from '../../storage/engine/fresh-tables.ts'
import type { TopicRecord } from '../../storage/journal/entries.ts'
import type { Broker } from '../api/common/services.ts'
import type { Caller } from '../callers/caller.ts'
import type { Job } from '../sql/job.ts'
import type { Answer, Query } from '../sql/query.ts'

export interface ViewParts {
  readonly broker: Broker
  readonly reader: FreshTables
}

export interface ViewHost extends ViewParts {
  /** Aborts when the request or the duty ends. */
  readonly signal: AbortSignal
  /** These two throw ApiError. */
  answer(query: Query, caller: Caller): Promise<Answer>
  inJob<T>(work: (job: Job) => Promise<T>, caller: Caller): Promise<T>
  /** The reasons for which SQL refuses the topic, as far as the journal has them. */
  lacksOf(topic: TopicRecord): readonly string[]
}
