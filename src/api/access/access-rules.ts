/**
 * What a client needs for each API, as in Kafka 4. The checks come from this table, and so does the table in docs/COMPATIBILITY.md. Where
 * Kafka does not tell a client that a resource exists, these rules do not either.
 */
import { KafkaError } from '../../../protocol/errors.ts'
import type { ProduceRequest } from '../../../protocol/messages/00-produce.ts'
import { OPERATIONS_NOT_REQUESTED } from '../../../protocol/messages/authorized-operations.ts'
import { ZERO_UUID } from '../../../protocol/schema/field.ts'
import { topicsOf as topicsOfTopology } from '../../groups/streams/topology.ts'
import type { Topology } from '../../groups/streams/topology.ts'
import { hasTransactionalBatch } from '../../produce/transactions.ts'
import type { Operation, ResourceType } from '../../security/acls.ts'
import type { Access } from '../../security/authorizer.ts'
import { topicNamedBy } from '../../security/subject-topics.ts'
import { auditedReset, changed, free, inOrder, onCluster, onEach, onNamed, split, topicName } from './access-checks.ts'
import type { Answer, Check, CheckedCall, Message, Need } from './access-checks.ts'
import { operationsOf } from './authorized-operations.ts'
import { GROUP, TOPIC } from '../common/config-resource.ts'
import type { Broker } from '../common/services.ts'
import { checkedAfterWait } from './waiting-reads.ts'

type Items = readonly Message[]

const { TOPIC_AUTHORIZATION_FAILED, GROUP_AUTHORIZATION_FAILED, TRANSACTIONAL_ID_AUTHORIZATION_FAILED, CLUSTER_AUTHORIZATION_FAILED } =
  KafkaError

/** First versions of AddPartitionsToTxn that only brokers send, and of FindCoordinator with many keys. */
const BETWEEN_BROKERS_SINCE = 4
const MANY_KEYS_SINCE = 4
/** First version of DeleteTopics with ids. */
const DELETED_IDS_SINCE = 6
const TRANSACTION_KEY = 1
const SHARE_KEY = 2

const onNamedSubject = need('DESCRIBE', 'TOPIC', 'of another subject that a config names')
const onProducedTopics = onEach('WRITE', 'TOPIC', 'topicData', 'responses')

/** The check of an API. Throws if there is no rule for it. */
export function ruleOf(api: string): Check {
  const rule = accessRules[api]
  if (rule === undefined) throw new Error(`no access rule for ${api}`)
  return rule
}

const onSubscription = inOrder(
  onNamed('READ', 'GROUP', 'groupId'),
  custom([need('DESCRIBE', 'TOPIC', 'each; a regular expression matches only these')], (call, request, next) =>
    ((request['subscribedTopicNames'] ?? []) as readonly string[]).every(name => call.can('DESCRIBE', 'TOPIC', name))
      ? next(request)
      : call.failed(request, TOPIC_AUTHORIZATION_FAILED),
  ),
)

const onAssignments = inOrder(
  custom([], withGroupOperations),
  onEach('DESCRIBE', 'GROUP', 'groupIds', 'groups'),
  custom([need('DESCRIBE', 'TOPIC', 'each that is assigned')], consumerGroupDescribe),
)

/** Checks only the group. The handlers check the topics, most of which are in the session, and refuse a request without a group. */
const onShareSession = custom([need('READ', 'GROUP'), need('READ', 'TOPIC', 'each')], (call, request, next) =>
  request['groupId'] === null ? next(request) : onNamed('READ', 'GROUP', 'groupId').check(call, request, next),
)

/**
 * Also requires WRITE on a group's dead-letter topic. Kafka does not check that, so there a user who may configure one group can write to
 * the dead-letter topics of all others.
 */
const onAlteredConfigs = inOrder(
  onConfigs('ALTER_CONFIGS', 'responses'),
  custom([need('WRITE', 'TOPIC', 'that is named for dead letters'), onNamedSubject], (call, request, next) =>
    split(call, request, next, {
      request: 'resources',
      response: 'responses',
      errorCode: TOPIC_AUTHORIZATION_FAILED,
      isAllowed: item => {
        const { resourceType, resourceName, configs } = item as Message
        return resourceType === TOPIC
          ? seesSubjects(call, resourceName as string, configs as Items)
          : deadLetterTopicsIn(item as Message).every(name => call.can('WRITE', 'TOPIC', name))
      },
    }),
  ),
)

export const accessRules: Readonly<Record<string, Check>> = {
  Produce: {
    needs: [need('WRITE', 'TRANSACTIONAL_ID', 'for transactional batches'), need('WRITE', 'TOPIC', 'each')],
    allowsAll: mayProduceAll,
    check: (call, request, next) => {
      const { transactionalId } = request as { transactionalId: string | null }
      // A partition with several batches is refused, so no transactional batch can hide behind another one (CVE-2018-17196).
      if (
        transactionalId === null
          ? hasTransactionalBatch(request as ProduceRequest)
          : !call.can('WRITE', 'TRANSACTIONAL_ID', transactionalId)
      ) {
        return call.failed(request, TRANSACTIONAL_ID_AUTHORIZATION_FAILED)
      }
      return onProducedTopics.check(call, request, next)
    },
  },
  // The handler checks the topics, because most partitions of a fetch are in its session, not in the request.
  Fetch: custom([need('READ', 'TOPIC', 'each')], checkedAfterWait),
  ListOffsets: onEach('DESCRIBE', 'TOPIC', 'topics', 'topics'),
  Metadata: custom([need('DESCRIBE', 'TOPIC', 'each'), need('CREATE', 'CLUSTER', 'or on the topic, to create it')], metadata),
  OffsetCommit: inOrder(onNamed('READ', 'GROUP', 'groupId'), onEach('READ', 'TOPIC', 'topics', 'topics'), auditedReset('OffsetCommit')),
  OffsetFetch: custom([need('DESCRIBE', 'GROUP', 'each'), need('DESCRIBE', 'TOPIC', 'each')], offsetFetch),
  FindCoordinator: custom(
    [
      need('DESCRIBE', 'GROUP', 'each'),
      need('DESCRIBE', 'TRANSACTIONAL_ID', 'each'),
      need('CLUSTER_ACTION', 'CLUSTER', 'for share partitions'),
    ],
    findCoordinator,
  ),
  JoinGroup: onNamed('READ', 'GROUP', 'groupId'),
  Heartbeat: onNamed('READ', 'GROUP', 'groupId'),
  LeaveGroup: onNamed('READ', 'GROUP', 'groupId'),
  SyncGroup: onNamed('READ', 'GROUP', 'groupId'),
  DescribeGroups: inOrder(custom([], withGroupOperations), onEach('DESCRIBE', 'GROUP', 'groups', 'groups')),
  ListGroups: custom([need('DESCRIBE', 'CLUSTER', 'or on each group')], (call, request, next) =>
    call.sees('DESCRIBE', 'CLUSTER')
      ? next(request)
      : visible(next(request), 'groups', ({ groupId }) => call.sees('DESCRIBE', 'GROUP', groupId as string)),
  ),
  SaslHandshake: free,
  ApiVersions: free,
  CreateTopics: custom(
    [
      need('CREATE', 'CLUSTER', 'or on each topic'),
      need('ALTER', 'CLUSTER', 'to attach a table of another program'),
      onNamedSubject,
      need('DESCRIBE_CONFIGS', 'TOPIC', 'to see the configs of the new topic'),
    ],
    createTopics,
  ),
  DeleteTopics: custom([need('DELETE', 'CLUSTER', 'or on each topic')], deleteTopics),
  DeleteRecords: onEach('DELETE', 'TOPIC', 'topics', 'topics'),
  InitProducerId: custom(
    [need('WRITE', 'TRANSACTIONAL_ID', 'if there is one'), need('IDEMPOTENT_WRITE', 'CLUSTER', 'or WRITE on any topic, if there is none')],
    (call, request, next) => {
      const { transactionalId } = request as { transactionalId: string | null }
      if (transactionalId !== null) {
        return call.can('WRITE', 'TRANSACTIONAL_ID', transactionalId)
          ? next(request)
          : call.failed(request, TRANSACTIONAL_ID_AUTHORIZATION_FAILED)
      }
      if (call.canAny('WRITE', 'TOPIC') || call.can('IDEMPOTENT_WRITE', 'CLUSTER')) return next(request)
      return call.failed(request, CLUSTER_AUTHORIZATION_FAILED)
    },
  ),
  OffsetForLeaderEpoch: custom([need('DESCRIBE', 'TOPIC', 'each, or CLUSTER_ACTION on the cluster')], (call, request, next) =>
    call.sees('CLUSTER_ACTION', 'CLUSTER') ? next(request) : onEach('DESCRIBE', 'TOPIC', 'topics', 'topics').check(call, request, next),
  ),
  AddPartitionsToTxn: custom([need('WRITE', 'TRANSACTIONAL_ID'), need('WRITE', 'TOPIC', 'each')], addPartitionsToTxn),
  AddOffsetsToTxn: inOrder(onNamed('WRITE', 'TRANSACTIONAL_ID', 'transactionalId'), onNamed('READ', 'GROUP', 'groupId')),
  EndTxn: onNamed('WRITE', 'TRANSACTIONAL_ID', 'transactionalId'),
  WriteTxnMarkers: custom([need('CLUSTER_ACTION', 'CLUSTER', 'or ALTER')], (call, request, next) =>
    (call.sees('ALTER', 'CLUSTER') ? call.can('ALTER', 'CLUSTER') : call.can('CLUSTER_ACTION', 'CLUSTER'))
      ? next(request)
      : call.failed(request, CLUSTER_AUTHORIZATION_FAILED),
  ),
  TxnOffsetCommit: inOrder(
    onNamed('WRITE', 'TRANSACTIONAL_ID', 'transactionalId'),
    onNamed('READ', 'GROUP', 'groupId'),
    onEach('READ', 'TOPIC', 'topics', 'topics'),
  ),
  DescribeAcls: onCluster('DESCRIBE'),
  CreateAcls: onCluster('ALTER'),
  DeleteAcls: onCluster('ALTER'),
  DescribeConfigs: onConfigs('DESCRIBE_CONFIGS', 'results'),
  AlterConfigs: onAlteredConfigs,
  AlterReplicaLogDirs: onCluster('ALTER'),
  DescribeLogDirs: custom([need('DESCRIBE', 'CLUSTER')], (call, request, next) =>
    call.can('DESCRIBE', 'CLUSTER') ? next(request) : { errorCode: CLUSTER_AUTHORIZATION_FAILED, results: [] },
  ),
  SaslAuthenticate: free,
  CreatePartitions: onEach('ALTER', 'TOPIC', 'topics', 'results'),
  DeleteGroups: onEach('DELETE', 'GROUP', 'groupsNames', 'results'),
  ElectLeaders: onCluster('ALTER'),
  IncrementalAlterConfigs: onAlteredConfigs,
  AlterPartitionReassignments: onCluster('ALTER'),
  ListPartitionReassignments: onCluster('DESCRIBE'),
  OffsetDelete: inOrder(
    onNamed('DELETE', 'GROUP', 'groupId'),
    custom([need('READ', 'TOPIC', 'each')], (call, request, next) =>
      split(call, request, next, {
        request: 'topics',
        response: 'topics',
        isAllowed: item => call.can('READ', 'TOPIC', topicName(item, call.broker)!),
        refuse: items => ({ errorCode: 0, topics: (items as Items).map(topic => withPartitionErrors(topic, TOPIC_AUTHORIZATION_FAILED)) }),
      }),
    ),
  ),
  DescribeClientQuotas: onCluster('DESCRIBE_CONFIGS'),
  AlterClientQuotas: onCluster('ALTER_CONFIGS'),
  DescribeUserScramCredentials: onCluster('DESCRIBE'),
  AlterUserScramCredentials: onCluster('ALTER'),
  DescribeQuorum: onCluster('DESCRIBE'),
  UpdateFeatures: onCluster('ALTER'),
  DescribeCluster: custom([], (call, request, next) => changed(next(request), answer => withClusterOperations(call, request, answer))),
  DescribeProducers: onEach('READ', 'TOPIC', 'topics', 'topics'),
  DescribeTransactions: inOrder(
    custom([], (call, request, next) =>
      changed(next(request), answer => ({
        ...answer,
        transactionStates: (answer['transactionStates'] as Items).map(state => ({
          ...state,
          topics: (state['topics'] as Items).filter(({ topic }) => call.sees('DESCRIBE', 'TOPIC', topic as string)),
        })),
      })),
    ),
    onEach('DESCRIBE', 'TRANSACTIONAL_ID', 'transactionalIds', 'transactionStates'),
  ),
  ListTransactions: custom([need('DESCRIBE', 'TRANSACTIONAL_ID', 'each')], (call, request, next) =>
    visible(next(request), 'transactionStates', ({ transactionalId }) =>
      call.sees('DESCRIBE', 'TRANSACTIONAL_ID', transactionalId as string),
    ),
  ),
  ConsumerGroupHeartbeat: onSubscription,
  ConsumerGroupDescribe: onAssignments,
  GetTelemetrySubscriptions: free,
  PushTelemetry: free,
  ListConfigResources: onCluster('DESCRIBE_CONFIGS'),
  DescribeTopicPartitions: custom([need('DESCRIBE', 'TOPIC', 'each')], describeTopicPartitions),
  ShareGroupHeartbeat: onSubscription,
  ShareGroupDescribe: onAssignments,
  ShareFetch: inOrder(onShareSession, custom([], checkedAfterWait)),
  ShareAcknowledge: onShareSession,
  // The handler checks the creation of topics, which any later heartbeat can cause.
  StreamsGroupHeartbeat: inOrder(
    onNamed('READ', 'GROUP', 'groupId'),
    custom(
      [need('DESCRIBE', 'TOPIC', 'each of the topology'), need('CREATE', 'CLUSTER', 'or on each internal topic that is missing')],
      (call, request, next) => (seesTopology(call, request) ? next(request) : call.failed(request, TOPIC_AUTHORIZATION_FAILED)),
    ),
  ),
  StreamsGroupDescribe: inOrder(
    custom([], withGroupOperations),
    onEach('DESCRIBE', 'GROUP', 'groupIds', 'groups'),
    custom([need('DESCRIBE', 'TOPIC', 'each of the topology')], streamsGroupDescribe),
  ),
  DescribeShareGroupOffsets: custom([need('DESCRIBE', 'GROUP', 'each'), need('DESCRIBE', 'TOPIC', 'each')], describeShareOffsets),
  AlterShareGroupOffsets: inOrder(
    onNamed('READ', 'GROUP', 'groupId'),
    onShareTopics(topic => withPartitionErrors(topic, TOPIC_AUTHORIZATION_FAILED)),
    auditedReset('AlterShareGroupOffsets'),
  ),
  DeleteShareGroupOffsets: inOrder(
    onNamed('DELETE', 'GROUP', 'groupId'),
    onShareTopics(topic => ({ ...topic, errorCode: TOPIC_AUTHORIZATION_FAILED })),
  ),
  StreamsGroupTopologyDescriptionUpdate: onNamed('READ', 'GROUP', 'groupId'),
}

function need(operation: Operation, type: ResourceType, note?: string): Need {
  return { operation, type, ...(note === undefined ? {} : { note }) }
}

function custom(needs: readonly Need[], check: Check['check']): Check {
  return { needs, check }
}

/** Leaves out the elements of a list in an answer that the client may not see. */
function visible(answer: Answer, field: string, isVisible: (item: Message) => boolean): Answer {
  return changed(answer, message => ({ ...message, [field]: (message[field] as Items).filter(isVisible) }))
}

function withPartitionErrors(topic: Message, errorCode: number): Message {
  const partitions = topic['partitions'] as Items
  return { ...topic, partitions: partitions.map(partition => ({ ...partition, errorCode })) }
}

// ---- operations that are allowed (KIP-430) ------------------------------------------------------------------------------------------

function withClusterOperations(call: CheckedCall, request: Message, answer: Message): Message {
  if (request['includeClusterAuthorizedOperations'] !== true) return answer
  const clusterAuthorizedOperations = call.sees('DESCRIBE', 'CLUSTER') ? call.allowed(operationsOf.cluster, 'CLUSTER') : 0
  return { ...answer, clusterAuthorizedOperations }
}

function withTopicOperations(call: CheckedCall, topics: Items): Items {
  return topics.map(topic =>
    (topic['errorCode'] ?? 0) === 0 || topic['errorCode'] === KafkaError.UNKNOWN_TOPIC_OR_PARTITION
      ? { ...topic, topicAuthorizedOperations: call.allowed(operationsOf.topic, 'TOPIC', topic['name'] as string) }
      : topic,
  )
}

function withGroupOperations(call: CheckedCall, request: Message, next: (request: Message) => Answer): Answer {
  if (request['includeAuthorizedOperations'] !== true) return next(request)
  const authorized = (group: Message): Message =>
    (group['errorCode'] ?? 0) === 0
      ? { ...group, authorizedOperations: call.allowed(operationsOf.group, 'GROUP', group['groupId'] as string) }
      : { ...group, authorizedOperations: OPERATIONS_NOT_REQUESTED }
  return changed(next(request), answer => ({ ...answer, groups: (answer['groups'] as Items).map(authorized) }))
}

// ---- rules of single APIs -------------------------------------------------------------------------------------------------------------

function mayProduceAll(access: Access, message: Message, broker: Broker): boolean {
  const request = message as ProduceRequest
  for (const topic of request.topicData) {
    const name = topicName(topic, broker)
    if (name === null || !access.can('WRITE', 'TOPIC', name)) return false
  }
  const { transactionalId } = request
  return transactionalId === null ? !hasTransactionalBatch(request) : access.can('WRITE', 'TRANSACTIONAL_ID', transactionalId)
}

function mayCreate(call: CheckedCall, name: string): boolean {
  if (!call.sees('CREATE', 'CLUSTER')) return call.can('CREATE', 'TOPIC', name)
  call.noteChange('CREATE', 'TOPIC', name)
  return true
}

function metadata(call: CheckedCall, request: Message, next: (request: Message) => Answer): Answer {
  const { broker, context } = call
  const topics = request['topics'] as Items | null
  const isEverything = topics === null || (context.apiVersion === 0 && topics.length === 0)
  const creates = broker.config['auto.create.topics.enable'] && request['allowAutoTopicCreation'] === true
  const isAllowed = (item: unknown): boolean => {
    const name = topicName(item, broker)
    if (name === null) return true
    return call.can('DESCRIBE', 'TOPIC', name) && (!creates || broker.topics.byName(name) !== null || mayCreate(call, name))
  }
  const answer = isEverything
    ? visible(next(request), 'topics', ({ name }) => call.sees('DESCRIBE', 'TOPIC', name as string))
    : split(call, request, next, { request: 'topics', response: 'topics', errorCode: TOPIC_AUTHORIZATION_FAILED, isAllowed })
  return changed(answer, message => {
    const all = message['topics'] as Items
    const shown = request['includeTopicAuthorizedOperations'] === true ? withTopicOperations(call, all) : all
    return withClusterOperations(call, request, { ...message, topics: shown })
  })
}

function describeTopicPartitions(call: CheckedCall, request: Message, next: (request: Message) => Answer): Answer {
  const asked = request['topics'] as Items
  const withOperations = (answer: Answer): Answer =>
    changed(answer, message => ({ ...message, topics: withTopicOperations(call, message['topics'] as Items) }))
  if (asked.length === 0) {
    // The pages must not name a topic that is not visible, not even in the cursor.
    const topics = [...call.broker.topics.all()].filter(({ name }) => call.sees('DESCRIBE', 'TOPIC', name)).map(({ name }) => ({ name }))
    return topics.length === 0 ? { topics: [] } : withOperations(next({ ...request, topics }))
  }
  return withOperations(onEach('DESCRIBE', 'TOPIC', 'topics', 'topics').check(call, request, next))
}

function createTopics(call: CheckedCall, request: Message, next: (request: Message) => Answer): Answer {
  const isAllowed = (item: unknown): boolean => {
    const { name, configs } = item as { readonly name: string; readonly configs: readonly { readonly name: string }[] }
    // The broker reads the table with its own credentials, so this gives access to data that no ACL protects.
    const isAttaching = configs.some(config => config.name === 'bayou.attach.table')
    return mayCreate(call, name) && (!isAttaching || call.can('ALTER', 'CLUSTER')) && seesSubjects(call, name, configs)
  }
  const answer = split(call, request, next, { request: 'topics', response: 'topics', errorCode: TOPIC_AUTHORIZATION_FAILED, isAllowed })
  const hidden = { topicConfigErrorCode: TOPIC_AUTHORIZATION_FAILED, numPartitions: -1, replicationFactor: -1, configs: [] }
  return changed(answer, message => ({
    ...message,
    topics: (message['topics'] as Items).map(topic =>
      (topic['errorCode'] ?? 0) !== 0 || call.sees('DESCRIBE_CONFIGS', 'TOPIC', topic['name'] as string) ? topic : { ...topic, ...hidden },
    ),
  }))
}

/**
 * A client that may describe a topic but not delete it is told if the topic does not exist. Such a request never reaches the handler, which
 * would delete the topic if it were created meanwhile.
 */
function deleteTopics(call: CheckedCall, request: Message, next: (request: Message) => Answer): Answer {
  const { broker, context } = call
  const field = context.apiVersion >= DELETED_IDS_SINCE ? 'topics' : 'topicNames'
  const isAllowed = (item: unknown): boolean => {
    const name = topicName(item, broker)
    if (name === null) return true
    if (!call.sees('DELETE', 'CLUSTER')) return call.can('DELETE', 'TOPIC', name)
    call.noteChange('DELETE', 'TOPIC', name)
    return true
  }
  const unknown = { errorCode: KafkaError.UNKNOWN_TOPIC_OR_PARTITION, errorMessage: null }
  const isMissing = ({ name }: Message): boolean =>
    typeof name === 'string' && broker.topics.byName(name) === null && call.sees('DESCRIBE', 'TOPIC', name)
  const refuse = (items: readonly unknown[]): Message => {
    const denied = call.failed({ ...request, [field]: items }, TOPIC_AUTHORIZATION_FAILED)!['responses'] as Items
    return { responses: denied.map(topic => (isMissing(topic) ? { ...topic, ...unknown } : topic)) }
  }
  return split(call, request, next, { request: field, response: 'responses', isAllowed, refuse })
}

/** Configs of a topic or group need the operation on that topic or group. All other configs need it on the cluster. */
function onConfigs(operation: Operation, response: string): Check {
  const kinds = [
    { type: 'TOPIC', errorCode: TOPIC_AUTHORIZATION_FAILED, includes: (code: unknown) => code === TOPIC },
    { type: 'GROUP', errorCode: GROUP_AUTHORIZATION_FAILED, includes: (code: unknown) => code === GROUP },
    { type: 'CLUSTER', errorCode: CLUSTER_AUTHORIZATION_FAILED, includes: (code: unknown) => code !== TOPIC && code !== GROUP },
  ] as const
  return inOrder(
    ...kinds.map(({ type, errorCode, includes }) =>
      custom([need(operation, type, type === 'CLUSTER' ? 'for the broker and client metrics' : 'each')], (call, request, next) =>
        split(call, request, next, {
          request: 'resources',
          response,
          errorCode,
          isAllowed: item => {
            const { resourceType, resourceName } = item as Message
            return !includes(resourceType) || call.can(operation, type, ...(type === 'CLUSTER' ? [] : [resourceName as string]))
          },
        }),
      ),
    ),
  )
}

function deadLetterTopicsIn({ resourceType, configs }: Message): string[] {
  const named = resourceType === GROUP ? (configs as Items).filter(({ name }) => name === 'errors.deadletterqueue.topic.name') : []
  return named.map(({ value }) => ((value ?? '') as string).trim()).filter(name => name !== '')
}

/**
 * Whether the client may describe every other topic whose schema subject the configs name. A config that keeps its value needs no
 * permission, because AlterConfigs repeats all configs.
 */
function seesSubjects(call: CheckedCall, topic: string, configs: Items): boolean {
  return configs.every(config => {
    const { name, value } = config as { readonly name: string; readonly value: string | null }
    const other = topicNamedBy(topic, name, value)
    return other === null || value === call.broker.topics.byName(topic)?.configs[name] || call.can('DESCRIBE', 'TOPIC', other)
  })
}

function findCoordinator(call: CheckedCall, request: Message, next: (request: Message) => Answer): Answer {
  if (request['keyType'] === SHARE_KEY) return onCluster('CLUSTER_ACTION').check(call, request, next)
  const isTransaction = request['keyType'] === TRANSACTION_KEY
  const type = isTransaction ? 'TRANSACTIONAL_ID' : 'GROUP'
  const errorCode = isTransaction ? TRANSACTIONAL_ID_AUTHORIZATION_FAILED : GROUP_AUTHORIZATION_FAILED
  const isAllowed = (key: unknown): boolean => call.can('DESCRIBE', type, key as string)
  if (call.context.apiVersion >= MANY_KEYS_SINCE) {
    return split(call, request, next, { request: 'coordinatorKeys', response: 'coordinators', errorCode, isAllowed })
  }
  return isAllowed(request['key']) ? next(request) : call.failed(request, errorCode)
}

/** Offsets of topics that the client may not see are replaced by an error, or left out if it has asked for all. */
function offsetFetch(call: CheckedCall, request: Message, next: (request: Message) => Answer): Answer {
  const hide = (topics: Items, isAll: boolean): Items =>
    topics.flatMap(topic => {
      const name = topicName(topic, call.broker)
      if (name === null || call.sees('DESCRIBE', 'TOPIC', name)) return [topic]
      const nothing = { committedOffset: -1, committedLeaderEpoch: -1, metadata: '', errorCode: TOPIC_AUTHORIZATION_FAILED }
      return isAll ? [] : [{ ...topic, partitions: (topic['partitions'] as Items).map(partition => ({ ...partition, ...nothing })) }]
    })
  const groups = (request['groups'] ?? []) as Items
  if (groups.length === 0) {
    if (!call.can('DESCRIBE', 'GROUP', request['groupId'] as string)) return call.failed(request, GROUP_AUTHORIZATION_FAILED)
    return changed(next(request), answer => ({ ...answer, topics: hide((answer['topics'] ?? []) as Items, request['topics'] === null) }))
  }
  const areAll = new Set(groups.filter(({ topics }) => topics === null).map(({ groupId }) => groupId))
  const isAllowed = (item: unknown): boolean => call.can('DESCRIBE', 'GROUP', (item as Message)['groupId'] as string)
  const answer = split(call, request, next, { request: 'groups', response: 'groups', errorCode: GROUP_AUTHORIZATION_FAILED, isAllowed })
  return changed(answer, message => ({
    ...message,
    groups: (message['groups'] as Items).map(group => ({ ...group, topics: hide(group['topics'] as Items, areAll.has(group['groupId'])) })),
  }))
}

/** If one topic is refused, none is added: the others get OPERATION_NOT_ATTEMPTED. */
function addPartitionsToTxn(call: CheckedCall, request: Message, next: (request: Message) => Answer): Answer {
  if (call.context.apiVersion >= BETWEEN_BROKERS_SINCE) {
    return call.can('CLUSTER_ACTION', 'CLUSTER') ? next(request) : call.failed(request, CLUSTER_AUTHORIZATION_FAILED)
  }
  if (!call.can('WRITE', 'TRANSACTIONAL_ID', request['v3AndBelowTransactionalId'] as string)) {
    return call.failed(request, TRANSACTIONAL_ID_AUTHORIZATION_FAILED)
  }
  const topics = request['v3AndBelowTopics'] as Items
  const denied = topics.filter(({ name }) => !call.can('WRITE', 'TOPIC', name as string))
  if (denied.length === 0) return next(request)
  const results = (some: Items, errorCode: number): Items =>
    call.failed({ ...request, v3AndBelowTopics: some }, errorCode)!['resultsByTopicV3AndBelow'] as Items
  const others = topics.filter(({ name }) => call.sees('WRITE', 'TOPIC', name as string))
  return {
    resultsByTransaction: [],
    resultsByTopicV3AndBelow: [...results(denied, TOPIC_AUTHORIZATION_FAILED), ...results(others, KafkaError.OPERATION_NOT_ATTEMPTED)],
  }
}

/** A group with a topic that the client may not see is described without its members. */
function consumerGroupDescribe(call: CheckedCall, request: Message, next: (request: Message) => Answer): Answer {
  const errorMessage = 'The group has described topic(s) that the client is not authorized to describe.'
  const topicsOf = (member: Message): readonly unknown[] =>
    [member['assignment'], member['targetAssignment']].flatMap(
      assignment => ((assignment as Message | undefined)?.['topicPartitions'] ?? []) as Items,
    )
  const isVisible = (topic: unknown): boolean => {
    const { topicName: name } = topic as { readonly topicName: string }
    return name === '' || call.sees('DESCRIBE', 'TOPIC', name)
  }
  return changed(next(request), answer => ({
    ...answer,
    groups: (answer['groups'] as Items).map(group =>
      (group['members'] as Items).every(member => topicsOf(member).every(isVisible))
        ? group
        : { ...group, errorCode: TOPIC_AUTHORIZATION_FAILED, errorMessage, members: [] },
    ),
  }))
}

/** Changing the offsets of a share group needs READ on each topic. `refused` returns the result for a topic without it. */
function onShareTopics(refused: (topic: Message) => Message): Check {
  return custom([need('READ', 'TOPIC', 'each')], (call, request, next) =>
    split(call, request, next, {
      request: 'topics',
      response: 'responses',
      isAllowed: item => call.can('READ', 'TOPIC', (item as Message)['topicName'] as string),
      refuse: items => ({ responses: (items as Items).map(topic => refused({ ...topic, topicId: ZERO_UUID })) }),
    }),
  )
}

/** Offsets of topics that the client may not see are replaced by an error, or left out if it has asked for all topics. */
function describeShareOffsets(call: CheckedCall, request: Message, next: (request: Message) => Answer): Answer {
  const nothing = { startOffset: -1, leaderEpoch: 0, lag: -1, errorCode: TOPIC_AUTHORIZATION_FAILED }
  const hide = (topic: Message, isAll: boolean): Items => {
    const name = topic['topicName'] as string
    if (isAll) return call.sees('DESCRIBE', 'TOPIC', name) ? [topic] : []
    if (call.can('DESCRIBE', 'TOPIC', name)) return [topic]
    return [{ ...topic, topicId: ZERO_UUID, partitions: (topic['partitions'] as Items).map(partition => ({ ...partition, ...nothing })) }]
  }
  const areAll = new Set((request['groups'] as Items).filter(({ topics }) => topics === null).map(({ groupId }) => groupId))
  const isAllowed = (item: unknown): boolean => call.can('DESCRIBE', 'GROUP', (item as Message)['groupId'] as string)
  const answer = split(call, request, next, { request: 'groups', response: 'groups', errorCode: GROUP_AUTHORIZATION_FAILED, isAllowed })
  return changed(answer, message => ({
    ...message,
    groups: (message['groups'] as Items).map(group => ({
      ...group,
      topics: (group['topics'] as Items).flatMap(topic => hide(topic, areAll.has(group['groupId']))),
    })),
  }))
}

function seesTopology(call: CheckedCall, { topology }: Message): boolean {
  return topicsOfTopology((topology as Topology | null | undefined)?.subtopologies ?? []).every(name => call.can('DESCRIBE', 'TOPIC', name))
}

/** A group with a topic that the client may not see is described without its topology and members. */
function streamsGroupDescribe(call: CheckedCall, request: Message, next: (request: Message) => Answer): Answer {
  const hidden = { errorCode: TOPIC_AUTHORIZATION_FAILED, topology: null, members: [] }
  return changed(next(request), answer => ({
    ...answer,
    groups: (answer['groups'] as Items).map(group => (seesTopology(call, group) ? group : { ...group, ...hidden })),
  }))
}
