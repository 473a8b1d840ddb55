/**
 * Bounds on the cluster's metadata (P8). Every broker holds all of it in memory and reads it at each start, so what clients can create
 * is limited per request and in total. Principals have shares of the totals (`quotas/shares.ts`).
 */
import type { Holding } from '../../storage/journal/holdings.ts'
import type { JournalState } from '../../storage/journal/state.ts'
import type { Config } from '../config/settings.ts'
import { RESERVE, fitsShare } from '../quotas/shares.ts'
import type { Owner } from '../quotas/shares.ts'

/** Partitions, topics or configs that one request may create, change or delete: the limit of Kafka's controller. */
export const CHANGES_PER_REQUEST_MAX = 10_000
/** Kafka's error message for a request that exceeds `CHANGES_PER_REQUEST_MAX`. */
export const EXCESSIVE_BATCH = 'Unable to perform excessively large batch operation.'
/** Kafka's error message for a request that creates too many partitions. */
export const EXCESSIVE_PARTITIONS = 'Excessively large number of partitions per request.'

/** Partitions that one request may create. A topic of the default size always fits. */
export function partitionsPerRequestMax(config: Config): number {
  return Math.max(CHANGES_PER_REQUEST_MAX, config['num.partitions'])
}

/** Largest value of one config, in characters, as in Kafka. */
const CONFIG_VALUE_LENGTH_MAX = 32_767
/** Names and values of all configs of one resource, in characters. */
const RESOURCE_CONFIGS_LENGTH_MAX = 65_536
/** Names and values of the configs of all topics and other resources, in characters. */
export const CONFIGS_LENGTH_MAX = 64 * 1024 * 1024
/**
 * ACLs, users and quotas may grow the total to this length, so that an administrator can always act. It exceeds the budget for configs plus
 * the reserve on top of it, which is kept for principals that hold little (`storage/fair-share.ts`).
 */
const SECURITY_LENGTH_MAX = CONFIGS_LENGTH_MAX * (1 + 2 * RESERVE)

export interface ChangeOptions {
  readonly validateOnly?: boolean
  readonly timeoutMs?: number
  /** Set if a link makes the change. Only its link may change a mirror's partition count, or the configs that follow the source. */
  readonly isByLink?: true
  /**
   * Set if a topic is created automatically, so that its declaration takes precedence. Clients retry that endlessly, so a refusal must cost
   * no request to the store.
   */
  readonly isByUse?: true
  /** Set if a user alters the configs of a topic. In a full store, the files that have expired by them are then deleted at once. */
  readonly freesSpace?: true
  /** Whether that user has named a limit of the retention. Its value may be the same as before, because users repeat such a request. */
  readonly namesRetention?: boolean
  /** The principal that asks for the change. */
  readonly owner?: Owner
}

/** A change of one resource's partition count or config length. If it grows, its whole size counts against `owner` afterwards. */
export interface Growth {
  readonly before: number
  readonly after: number
  readonly ownerBefore?: Owner
  readonly owner: Owner
}

/** Whether a budget of `max`, of which `total` is used, admits a change. */
export function admitsGrowth(state: JournalState, what: keyof Holding, total: number, max: number, growth: Growth): boolean {
  const { before, after, ownerBefore, owner } = growth
  const held = owner === undefined ? null : (state.holdings.get(owner)?.[what] ?? 0) + after - (ownerBefore === owner ? before : 0)
  return after <= before || fitsShare(max, total + after - before, held)
}

/** The field `owner` of the entry in the journal that makes a change. */
export function ownerAfter({ before, after, owner }: Growth): { readonly owner?: string } {
  return after > before && owner !== undefined ? { owner } : {}
}

/** Returns an error message if the cluster cannot have so many more partitions, otherwise null. */
export function partitionCountProblem(state: JournalState, growth: Growth, config: Config): string | null {
  const { partitionCount } = state
  const max = config['broker.partitions.max']
  return admitsGrowth(state, 'partitions', partitionCount, max, growth)
    ? null
    : `Unable to create ${growth.after - growth.before} partition(s): there are ${partitionCount}, and broker.partitions.max allows ${max}.`
}

/** Returns an error message if the configs of a topic, group or subscription cannot grow so much, otherwise null. */
export function configsGrowthProblem(state: JournalState, growth: Growth): string | null {
  return admitsGrowth(state, 'configsLength', state.configsLength, CONFIGS_LENGTH_MAX, growth) ? null : tooLong(CONFIGS_LENGTH_MAX)
}

/** Returns an error message if ACLs, users or quotas cannot grow by so many characters, otherwise null. */
export function configsTotalProblem({ configsLength }: JournalState, added: number): string | null {
  return added <= 0 || configsLength + added <= SECURITY_LENGTH_MAX ? null : tooLong(SECURITY_LENGTH_MAX)
}

function tooLong(max: number): string {
  return `The configs of all resources together would be longer than ${max} characters.`
}

/** Returns an error message if configs are too long for one resource, otherwise null. */
export function configLengthProblem(configs: Iterable<readonly [name: string, value: string | null]>): string | null {
  let length = 0
  for (const [name, value] of configs) {
    if ((value?.length ?? 0) > CONFIG_VALUE_LENGTH_MAX) {
      return `The configuration value cannot be added because it exceeds the maximum value size of ${CONFIG_VALUE_LENGTH_MAX} bytes.`
    }
    length += name.length + (value?.length ?? 0)
  }
  return length > RESOURCE_CONFIGS_LENGTH_MAX
    ? `The configs of one resource may have at most ${RESOURCE_CONFIGS_LENGTH_MAX} characters together.`
    : null
}
