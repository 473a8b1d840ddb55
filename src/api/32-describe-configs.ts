// DescribeConfigs (32), v0–4.
// Topics have all configs, with value, source, synonyms, type (v3+) and documentation (v3+). Brokers have the settings with Kafka's names,
// which are read-only. Groups and client-metrics subscriptions have their own configs or the defaults, broker loggers their levels. A
// resource that is named twice is described once. The response has a maximum size; resources beyond it get INVALID_REQUEST.
import { KafkaError } from '../../protocol/errors.ts'
import { DescribeConfigs, configSource } from '../../protocol/messages/32-describe-configs.ts'
import type { DescribeConfigsRequest, DescribeConfigsResponse } from '../../protocol/messages/32-describe-configs.ts'
import { describeBrokerConfigs, describeTopicConfigs } from '../topics/describe-configs.ts'
import type { DescribedConfig } from '../topics/describe-configs.ts'
import { formatAddress } from '../config/setting.ts'
import type { Address } from '../config/setting.ts'
import { settingOf } from '../config/settings.ts'
import { errorText } from '../../protocol/error-text.ts'
import { configType } from '../topics/topic-configs.ts'
import { topicNameProblem } from '../topics/topic-names.ts'
import { BROKER, BROKER_LOGGER, TOPIC, resourceKinds } from './common/config-resource.ts'
import { answerInSlices } from './common/in-slices.ts'
import type { ApiHandler, BoundEndpoint, Broker } from './common/services.ts'

type AskedResource = DescribeConfigsRequest['resources'][number]
type Result = DescribeConfigsResponse['results'][number]

/** Longest text of one response, in characters. The encoded response has about as many bytes. */
const ANSWER_LENGTH_MAX = 16 * 1024 * 1024
const TOO_LONG =
  'The answer to this request would be too long: ask for fewer resources at once, for some configs by name, or without synonyms and documentation.'

export const describeConfigs: ApiHandler<DescribeConfigsRequest, DescribeConfigsResponse> = {
  api: DescribeConfigs,
  versions: [0, 4],

  async handle(request, broker) {
    let left = ANSWER_LENGTH_MAX
    const results = await answerInSlices(unique(request.resources), broker.env.clock, asked => {
      if (left <= 0) return failed(asked, KafkaError.INVALID_REQUEST, TOO_LONG)
      const described = describe(asked, request, broker)
      left -= lengthOf(described)
      return described
    })
    return { results }
  },

  onError: (request, errorCode) => ({
    results: request.resources.map(asked => failed(asked, errorCode, 'The configs could not be read.')),
  }),
}

/** The resources without repetitions. */
function unique(resources: readonly AskedResource[]): Iterable<AskedResource> {
  const byKey = new Map<string, AskedResource>()
  for (const asked of resources) byKey.set(`${asked.resourceType} ${asked.resourceName} ${asked.configurationKeys?.join() ?? ''}`, asked)
  return byKey.values()
}

function lengthOf({ resourceName, configs }: Result): number {
  let length = resourceName.length
  for (const { name, value, documentation, synonyms = [] } of configs) {
    length += name.length + (value?.length ?? 0) + (documentation?.length ?? 0)
    for (const synonym of synonyms) length += synonym.name.length + (synonym.value?.length ?? 0)
  }
  return length
}

function describe(asked: AskedResource, request: DescribeConfigsRequest, broker: Broker): Result {
  switch (asked.resourceType) {
    case TOPIC: {
      const problem = topicNameProblem(asked.resourceName)
      if (problem !== null) return failed(asked, KafkaError.INVALID_TOPIC_EXCEPTION, problem)
      const topic = broker.topics.byName(asked.resourceName)
      if (topic === null) return failed(asked, KafkaError.UNKNOWN_TOPIC_OR_PARTITION, 'This server does not host this topic-partition.')
      return result(asked, describeTopicConfigs(topic, broker.config, broker.configOrigins), request)
    }
    case BROKER: {
      // The empty name stands for the dynamic defaults of the cluster. There are none.
      if (asked.resourceName === '') return result(asked, [], request)
      if (!/^-?\d+$/.test(asked.resourceName)) {
        return failed(asked, KafkaError.INVALID_REQUEST, `Broker id must be an integer, but it is: ${asked.resourceName}`)
      }
      if (Number(asked.resourceName) !== broker.node.id) {
        return failed(
          asked,
          KafkaError.INVALID_REQUEST,
          `Unexpected broker id, expected ${broker.node.id} or empty string, but received ${asked.resourceName}`,
        )
      }
      const listeners = listenerConfigs(broker)
      const others = describeBrokerConfigs(broker.config, broker.configOrigins).filter(
        ({ name }) => !listeners.some(own => own.name === name),
      )
      return result(asked, [...others, ...listeners], request)
    }
    case BROKER_LOGGER: {
      const { node, loggers } = broker
      if (asked.resourceName !== String(node.id)) {
        return failed(asked, KafkaError.INVALID_REQUEST, `Unexpected broker id, expected ${node.id} but received ${asked.resourceName}`)
      }
      return result(asked, loggers.levels().map(loggerConfig), request)
    }
    default: {
      const kind = resourceKinds.get(asked.resourceType)
      if (kind === undefined) return failed(asked, KafkaError.INVALID_REQUEST, `Unsupported resource type: ${asked.resourceType}`)
      if (asked.resourceName === '') {
        const what = kind === 'group' ? 'Group name' : 'Client metrics subscription name'
        return failed(asked, KafkaError.INVALID_REQUEST, `${what} must not be empty`)
      }
      return result(asked, broker.resourceConfigs.describe(kind, asked.resourceName), request)
    }
  }
}

function loggerConfig({ name, level }: { readonly name: string; readonly level: string }): DescribedConfig {
  const documentation = 'The least severe level that this logger writes.'
  return {
    name,
    value: level,
    source: configSource.logger,
    readOnly: false,
    sensitive: false,
    type: configType.string,
    documentation,
    synonyms: [],
  }
}

/** The listeners with the actual ports, also if they come from the short form `listen` and `advertise`. */
function listenerConfigs({ endpoints, configOrigins }: Broker): DescribedConfig[] {
  const given = (['listeners', 'advertised.listeners', 'listen', 'advertise'] as const).some(
    name => (configOrigins[name] ?? 'default') !== 'default',
  )
  const source = given ? configSource.staticBroker : configSource.default
  const described = (name: 'listeners' | 'advertised.listeners', of: (endpoint: BoundEndpoint) => Address): DescribedConfig => {
    const value = endpoints.map(endpoint => `${endpoint.name}://${formatAddress(of(endpoint))}`).join(',')
    return {
      name,
      value,
      source,
      readOnly: true,
      sensitive: false,
      type: configType.string,
      documentation: settingOf(name).doc,
      synonyms: [{ name, value, source }],
    }
  }
  return [described('listeners', ({ address }) => address), described('advertised.listeners', ({ advertised }) => advertised)]
}

function result(asked: AskedResource, configs: readonly DescribedConfig[], request: DescribeConfigsRequest): Result {
  // An empty list of keys means all keys, like null.
  const keys = asked.configurationKeys === null || asked.configurationKeys.length === 0 ? null : new Set(asked.configurationKeys)
  return {
    errorMessage: '',
    resourceType: asked.resourceType,
    resourceName: asked.resourceName,
    configs: configs
      .filter(({ name }) => keys === null || keys.has(name))
      .map(config => ({
        name: config.name,
        value: config.sensitive ? null : config.value,
        readOnly: config.readOnly,
        // For a topic, v0 calls every value a default that the topic has not set itself.
        isDefault: asked.resourceType === TOPIC ? config.source !== configSource.topic : config.source === configSource.default,
        configSource: config.source,
        isSensitive: config.sensitive,
        synonyms: request.includeSynonyms ? config.synonyms.map(synonym => (config.sensitive ? { ...synonym, value: null } : synonym)) : [],
        configType: config.type,
        documentation: request.includeDocumentation ? config.documentation : null,
      })),
  }
}

function failed(asked: AskedResource, errorCode: number, errorMessage: string): Result {
  return {
    errorCode,
    errorMessage: errorText(errorMessage),
    resourceType: asked.resourceType,
    resourceName: asked.resourceName,
    configs: [],
  }
}
