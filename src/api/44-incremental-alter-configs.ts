// IncrementalAlterConfigs (44), v0–1 (KIP-339).
// Topics, groups (KIP-848) and client-metrics subscriptions (KIP-714): SET and DELETE, and for lists APPEND and SUBTRACT. Changes are in
// force when the response is sent. A group or subscription exists as long as it has a config of its own. Broker loggers: SET and DELETE.
// Broker settings are refused, because they are fixed at the start; Kafka can change some of them while it runs.
import { KafkaError } from '../../protocol/errors.ts'
import { IncrementalAlterConfigs } from '../../protocol/messages/44-incremental-alter-configs.ts'
import type {
  IncrementalAlterConfigsRequest,
  IncrementalAlterConfigsResponse,
} from '../../protocol/messages/44-incremental-alter-configs.ts'
import { listItems } from '../metadata/config-values.ts'
import { UNKNOWN_TOPIC_CONFIG, errorText } from '../../protocol/error-text.ts'
import { CHANGES_PER_REQUEST_MAX, EXCESSIVE_BATCH } from '../metadata/metadata-limits.ts'
import type { ChangeOptions } from '../metadata/metadata-limits.ts'
import { defaultResourceConfig, resourceConfigs, unknownResourceConfig } from '../resource-configs/resource-config-definitions.ts'
import type { Refusal } from '../resource-configs/resource-config-definitions.ts'
import { effectiveTopicConfig, topicConfigDefinition } from '../topics/topic-configs.ts'
import { ownerOf } from '../quotas/shares.ts'
import { BROKER, BROKER_LOGGER, TOPIC, resourceKinds } from './common/config-resource.ts'
import { LEVEL_NAMES, levelNamed } from '../logging/loggers.ts'
import type { Config } from '../config/settings.ts'
import { answerInSlices } from './common/in-slices.ts'
import { occurrences } from './common/occurrences.ts'
import type { ApiHandler, Broker } from './common/services.ts'

type AskedResource = IncrementalAlterConfigsRequest['resources'][number]
type Result = IncrementalAlterConfigsResponse['responses'][number]

const SET = 0
const DELETE = 1
const APPEND = 2
const SUBTRACT = 3

/** `kafka-reassign-partitions` sets and clears these configs of brokers. A move copies nothing, so they are accepted and not kept. */
const THROTTLES: ReadonlySet<string> = new Set([
  'leader.replication.throttled.rate',
  'follower.replication.throttled.rate',
  'replica.alter.log.dirs.io.max.bytes.per.second',
])

/** Computes the configs of a resource after an alteration from those before it, or returns a refusal. */
type Alteration = (
  current: Readonly<Record<string, string>>,
) => Readonly<Record<string, string>> | { readonly code: number; readonly message: string }
interface Resource {
  readonly resourceType: number
  readonly resourceName: string
  readonly configs: readonly { readonly name: string }[]
}

export const incrementalAlterConfigs: ApiHandler<IncrementalAlterConfigsRequest, IncrementalAlterConfigsResponse> = {
  api: IncrementalAlterConfigs,
  versions: [0, 1],

  async handle(request, broker, { principal }) {
    const options = { validateOnly: request.validateOnly, owner: ownerOf(principal) }
    return {
      responses: await alterEach(request.resources, broker, asked =>
        asked.resourceType === BROKER_LOGGER
          ? alterLoggers(asked, request.validateOnly, broker)
          : alterResource(asked, current => step(asked, current, broker), options, broker),
      ),
    }
  },

  onError: (request, errorCode) => ({
    responses: request.resources.map(({ resourceType, resourceName }) => ({ errorCode, errorMessage: null, resourceType, resourceName })),
  }),
}

/** Alters the resources of a request in time slices. Used by AlterConfigs, too. */
export async function alterEach<Asked extends Resource>(
  resources: readonly Asked[],
  broker: Broker,
  alter: (asked: Asked) => Result | Promise<Result>,
): Promise<Result[]> {
  const keyOf = ({ resourceType, resourceName }: Resource): string => `${resourceType} ${resourceName}`
  const counts = occurrences(resources.map(keyOf))
  const changes = resources.reduce((sum, { configs }) => sum + Math.max(1, configs.length), 0)
  return await answerInSlices(resources, broker.env.clock, asked => {
    const { resourceType, resourceName } = asked
    const refused = (errorCode: number, errorMessage: string): Result => ({ errorCode, errorMessage, resourceType, resourceName })
    if (changes > CHANGES_PER_REQUEST_MAX) return refused(KafkaError.POLICY_VIOLATION, EXCESSIVE_BATCH)
    if (counts.get(keyOf(asked))! > 1) return refused(KafkaError.INVALID_REQUEST, 'Each resource must appear at most once.')
    return alter(asked)
  })
}

/** Alters the configs of one resource. Used by AlterConfigs, too. */
export async function alterResource(asked: Resource, alteration: Alteration, options: ChangeOptions, broker: Broker): Promise<Result> {
  const { resourceType, resourceName } = asked
  const failed = (errorCode: number, errorMessage: string): Result => ({
    errorCode,
    errorMessage: errorText(errorMessage),
    resourceType,
    resourceName,
  })
  if (new Set(asked.configs.map(({ name }) => name)).size !== asked.configs.length) {
    return failed(KafkaError.INVALID_REQUEST, 'Error due to duplicate config keys')
  }
  if (resourceType === BROKER_LOGGER) {
    return failed(KafkaError.INVALID_REQUEST, 'AlterConfigs does not change the levels of loggers: use IncrementalAlterConfigs.')
  }
  if (resourceType === BROKER) {
    const { id } = broker.node
    if (!/^-?\d*$/.test(resourceName)) return failed(KafkaError.INVALID_REQUEST, `Node id must be an integer, but it is: ${resourceName}`)
    if (resourceName !== '' && resourceName !== String(id)) {
      return failed(KafkaError.INVALID_REQUEST, `Unexpected broker id, expected ${id}, but received ${resourceName}`)
    }
    if (asked.configs.length > 0 && asked.configs.every(({ name }) => THROTTLES.has(name)))
      return { errorMessage: null, resourceType, resourceName }
    const names = asked.configs.map(({ name }) => name).join(', ')
    return failed(
      KafkaError.INVALID_REQUEST,
      `Cannot update these configs dynamically: [${names}]. They are set at the start of the broker (bayou config lists them).`,
    )
  }
  const kind = resourceKinds.get(resourceType)
  if (kind === undefined && resourceType !== TOPIC) return failed(KafkaError.INVALID_REQUEST, `Unknown resource type ${resourceType}`)
  if (kind !== undefined && resourceName === '') {
    return failed(
      KafkaError.INVALID_REQUEST,
      kind === 'group' ? 'Default group resources are not allowed.' : "Subscription name can't be empty",
    )
  }
  const namesRetention = asked.configs.some(({ name }) => name === 'retention.ms' || name === 'retention.bytes')
  const outcome =
    kind === undefined
      ? await broker.topics.alterConfigs(resourceName, alteration, { ...options, freesSpace: true, namesRetention })
      : await broker.resourceConfigs.alter(kind, resourceName, alteration, options)
  return outcome.kind === 'ok' ? { errorMessage: null, resourceType, resourceName } : failed(outcome.code, outcome.message)
}

/** Changes the levels of loggers, all or none. They last until the process ends, like in Kafka. */
function alterLoggers({ resourceType, resourceName, configs }: AskedResource, validateOnly: boolean, broker: Broker): Result {
  const { loggers, node } = broker
  const failed = (errorCode: number, errorMessage: string): Result => ({
    errorCode,
    errorMessage: errorText(errorMessage),
    resourceType,
    resourceName,
  })
  if (resourceName !== String(node.id)) {
    return failed(KafkaError.INVALID_REQUEST, `Unexpected broker id, expected ${node.id}, but received ${resourceName}`)
  }
  for (const { name, configOperation, value } of configs) {
    if (!loggers.has(name)) return failed(KafkaError.INVALID_CONFIG, `Logger ${name} does not exist!`)
    if (configOperation === DELETE) {
      if (loggers.isRoot(name)) return failed(KafkaError.INVALID_REQUEST, `Removing the log level of the ${name} logger is not allowed`)
    } else if (configOperation !== SET) {
      return failed(
        KafkaError.INVALID_REQUEST,
        `Only SET and DELETE are allowed for BROKER_LOGGER, not operation ${configOperation} for ${name}`,
      )
    } else if (levelNamed(value ?? '') === null) {
      return failed(
        KafkaError.INVALID_CONFIG,
        `Cannot set the log level of ${name} to ${value} as it is not a supported log level. Valid log levels are ${LEVEL_NAMES.join(', ')}`,
      )
    }
  }
  if (!validateOnly) {
    for (const { name, configOperation, value } of configs)
      loggers.setLevel(name, configOperation === DELETE ? null : levelNamed(value ?? ''))
  }
  return { errorMessage: null, resourceType, resourceName }
}

function step(asked: AskedResource, current: Readonly<Record<string, string>>, broker: Broker): ReturnType<Alteration> {
  const configs = new Map(Object.entries(current))
  const inForce = { ...(asked.resourceType === TOPIC && broker.topics.byName(asked.resourceName)?.inherited), ...current }
  for (const { name, configOperation, value } of asked.configs) {
    if (configOperation === DELETE) {
      // Deleting a config that is not set succeeds, even if its name is unknown.
      configs.delete(name)
      continue
    }
    const definition = definitionOf(asked.resourceType, name, inForce, broker.config)
    if ('code' in definition) return definition
    if (value === null) return { code: KafkaError.INVALID_REQUEST, message: `Null value not supported for : ${name}` }
    if (configOperation === SET) {
      configs.set(name, value.trim())
      continue
    }
    if (configOperation !== APPEND && configOperation !== SUBTRACT) {
      return { code: KafkaError.INVALID_REQUEST, message: `Unknown operation type ${configOperation} for ${name}` }
    }
    if (definition.type !== 'list') {
      return {
        code: KafkaError.INVALID_CONFIG,
        message: `Can't ${configOperation === APPEND ? 'APPEND' : 'SUBTRACT'} to key ${name} because its type is not LIST.`,
      }
    }
    const items = new Set(listItems(configs.get(name) ?? definition.inForce))
    // As in Kafka, an empty value counts as one empty item. Appending it to a list that has other items is refused.
    for (const item of value.trim() === '' ? [''] : listItems(value)) {
      if (configOperation === APPEND) items.add(item)
      else items.delete(item)
    }
    configs.set(name, [...items].join(','))
  }
  return Object.fromEntries(configs)
}

/** The type of a config and its value in force, or a refusal if there is no such config. */
function definitionOf(
  resourceType: number,
  name: string,
  current: Readonly<Record<string, string>>,
  config: Config,
): { readonly type: string; readonly inForce: string } | Refusal {
  const kind = resourceKinds.get(resourceType)
  if (kind === undefined) {
    const definition = topicConfigDefinition(name)
    return definition === undefined
      ? { code: KafkaError.INVALID_CONFIG, message: `${UNKNOWN_TOPIC_CONFIG}: ${name}` }
      : { type: definition.type, inForce: effectiveTopicConfig(definition, current, config) }
  }
  const definition = resourceConfigs[kind].find(candidate => candidate.name === name)
  return definition === undefined
    ? unknownResourceConfig(kind, name)
    : { type: definition.type, inForce: current[name] ?? defaultResourceConfig(definition, config) }
}
