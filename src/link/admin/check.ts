/**
 * The dry run of a link: reads a source, and reports what a link would copy, what would not carry over, and the estimated time and cost. It
 * changes nothing on either side.
 */
import { KafkaError } from '../../../protocol/errors.ts'
import { Fetch } from '../../../protocol/messages/01-fetch.ts'
import { DescribeLogDirs } from '../../../protocol/messages/35-describe-log-dirs.ts'
import {
  BATCH_HEADER_SIZE,
  MAGIC_V2,
  NO_PRODUCER_ID,
  attributes,
  isTransactional,
  magic,
  producerId,
} from '../../../protocol/records/batch.ts'
import { liveIncarnations } from '../../../storage/journal/cluster-state.ts'
import { topicByName } from '../../../storage/journal/state.ts'
import type { Offset } from '../../../storage/types.ts'
import { storePrices } from '../../cost/prices.ts'
import type { Checked, Output } from '../../contract/routes.ts'
import { operations } from '../../security/acls.ts'
import { matcherOf, patternsIn, plainNamesIn } from '../patterns.ts'
import { checkRegistry, registryOf } from '../schemas/registry-check.ts'
import { SourceError, refusalText } from '../source/source-error.ts'
import { mayDescribe } from '../source/source-groups.ts'
import type { Source, SourceMetadata, SourceTopic } from '../source/source.ts'
import { isOn, sourceConfigs, tableGapsOf } from '../sync/mirror-configs.ts'
import type { Configs } from '../sync/mirror-configs.ts'
import { absentTopics, isCopyable } from '../sync/topic-sync.ts'
import { applicationsAt, namesText, plannedApplications, withApplications } from './applications.ts'
import { checkPatterns, clusterAt } from './changes.ts'
import { withSource } from './context.ts'
import type { AdminContext } from './context.ts'

type Input = Checked<'POST /link-checks'>
type Check = Output<'POST /link-checks'>
type Offsets = ReadonlyMap<string, Offset[] | SourceError>
type Note = (topic: string | null, severity: Check['findings'][number]['severity'], message: string) => void

/** The assumed copy rate of one broker. */
const BYTES_PER_SECOND = 50e6
const SAMPLE_BYTES = 64 * 1024
const SAMPLES_PER_REQUEST = 100
/** A made-up group name, which the link's user may describe only if it has that permission for all groups. */
const ANY_GROUP = 'bayou-link-check'

/** Throws ApiError. */
export async function checkLink(context: AdminContext, input: Input): Promise<Check> {
  const { bootstrap, commandConfig } = input
  checkPatterns(input)
  const settings = { name: 'check', bootstrap, ...(commandConfig !== undefined && { commandConfig }) }
  const clusterId = await clusterAt(context, settings)
  const given = { topics: input.topics ?? '', groups: input.groups }
  const patterns = await withApplications(context, { ...settings, clusterId }, given, input.applications)
  const registry = registryOf(context, input)
  const [found, schemas] = await Promise.all([
    withSource(context, { ...settings, clusterId }, source => checked(context, source, { ...input, ...patterns })),
    registry && checkRegistry(context, registry),
  ])
  return {
    ...found,
    schemaRegistry: registry?.schemaRegistry ?? null,
    subjects: schemas?.subjects ?? null,
    findings: [...found.findings, ...(schemas?.findings ?? []).map(finding => ({ topic: null, ...finding }))],
  }
}

async function checked(
  { journal, config }: AdminContext,
  source: Source,
  input: Input & { readonly topics: string },
): Promise<Omit<Check, 'schemaRegistry' | 'subjects'>> {
  const metadata = await source.metadata(null, true)
  const matches = matcherOf(input.topics)
  const topics = [...metadata.topics.values()]
    .filter(topic => isCopyable(topic) && matches(topic.name))
    .sort((a, b) => (a.name < b.name ? -1 : 1))
  const findings: Check['findings'] = []
  const note: Note = (topic, severity, message) => void findings.push({ topic, severity, message })
  const [configs, starts, ends, sizes, { groups, applications: all }] = await Promise.all([
    sourceConfigs(
      source,
      topics.map(({ name }) => name),
      config,
      (topic, setting) => note(topic, 'warning', `${setting} is not copied, because it is not valid in this cluster`),
    ),
    source.offsets(topics, 'start'),
    source.offsets(topics, 'end'),
    sizesOf(source, metadata, topics).catch((error: unknown) => unknownPart('the sizes', error, note)),
    applicationsAt(source, metadata, matcherOf(input.groups), error => unknownPart('some groups', error, note)),
    noteHiddenGroups(source, input.groups, note),
  ])
  const applications = plannedApplications(journal.state, all, input.topics)
  for (const { name, missing } of applications.filter(one => one.missing.length > 0))
    note(null, 'warning', `the application ${name} cannot move without ${namesText(missing)}: add --applications ${name}`)
  for (const { name } of all.filter(one => one.topics.length === 0))
    note(
      null,
      'warning',
      `the topics of the Connect cluster ${name} are not recognised by their names: make sure that all three are linked`,
    )
  for (const [name, problem] of absentTopics(input.topics, metadata)) note(name, 'error', problem)
  const listed = topics.map(({ name, partitions, allowed }) => {
    const [own, start, end] = [configs.get(name)!, starts.get(name)!, ends.get(name)!]
    const failure = [own, start, end].find(one => one instanceof SourceError)
    if (failure !== undefined) note(name, 'error', failure.message)
    if (topicByName(journal.state, name) !== null) note(name, 'error', 'a topic of this name exists here, so it is not copied')
    if (input.forward && allowed !== null && (allowed & (1 << operations.WRITE)) === 0)
      note(name, 'warning', "the link's user lacks WRITE on it, so produce requests cannot be forwarded")
    if (!(own instanceof SourceError) && Array.isArray(start)) for (const gap of gapsOf(own, start)) note(name, 'warning', gap)
    const offsets = Array.isArray(start) && Array.isArray(end) ? end.reduce((sum, offset, i) => sum + offset - start[i]!, 0) : null
    return { name, partitions: partitions.length, offsets, bytes: sizes?.get(name) ?? null }
  })
  await sample(source, topics, starts, ends, note)
  const room = config['broker.partitions.max'] - journal.state.partitionCount
  const partitions = listed.reduce((sum, topic) => sum + topic.partitions, 0)
  const general = [
    topics.length === 0 && "no topic matches the patterns, or the link's user lacks DESCRIBE on them",
    partitions > room && `the topics have ${partitions} partitions, and broker.partitions.max leaves ${room}`,
  ]
  for (const message of general) if (message !== false) note(null, 'error', message)
  const bytes = sizes === null ? null : listed.reduce((sum, topic) => sum + (topic.bytes ?? 0), 0)
  const bytesPerSecond = Math.min(input.maxBytesPerSecond ?? Infinity, BYTES_PER_SECOND * liveIncarnations(journal.state).length)
  // A topic is copied by a single broker, so the largest topic sets a lower bound on the time.
  const largest = listed.reduce((most, topic) => Math.max(most, topic.bytes ?? 0), 0)
  return {
    clusterId: metadata.clusterId,
    brokers: metadata.brokerIds.length,
    topics: listed,
    groups,
    applications,
    findings,
    bytes,
    copySeconds: bytes === null ? null : Math.ceil(Math.max(bytes / bytesPerSecond, largest / BYTES_PER_SECOND)),
    storage: bytes === null ? [] : storePrices.map(({ name, storedGB }) => ({ store: name, monthlyDollars: (bytes / 1e9) * storedGB })),
  }
}

/** Returns warnings about data of a source topic that the mirror or the estimate will lack. `starts` are the topic's log start offsets. */
function gapsOf(configs: Configs, starts: readonly Offset[]): string[] {
  const tiered = isOn(configs, 'remote.storage.enable')
    ? ['the source does not count its tiered storage, so size, time and price are too low']
    : []
  return [...tiered, ...tableGapsOf(configs, starts)]
}

/** Returns the size of each topic in bytes, from its leaders' logs. Null if the source withholds it: that needs DESCRIBE on the cluster. */
async function sizesOf(source: Source, { brokerIds }: SourceMetadata, topics: readonly SourceTopic[]): Promise<Map<string, number> | null> {
  const sizes = new Map(topics.map(({ name }) => [name, 0]))
  for (const brokerId of brokerIds) {
    const led = topics
      .map(({ name, partitions }) => ({
        topic: name,
        partitions: partitions.flatMap(({ leaderId }, i) => (leaderId === brokerId ? [i] : [])),
      }))
      .filter(({ partitions }) => partitions.length > 0)
    if (led.length === 0) continue
    const connection = await source.connection(brokerId, 'sizes')
    const { results } = await connection.send(DescribeLogDirs, connection.versionOf(DescribeLogDirs, [0, 4]), { topics: led })
    if (results.length === 0) return null
    // Redpanda lists its tiered storage as a further directory, which overlaps the local one.
    const logs = results.flatMap(result => result.topics).flatMap(({ name, partitions }) => partitions.map(one => ({ name, ...one })))
    const present = logs.filter(({ isFutureKey }) => !isFutureKey)
    for (const same of Map.groupBy(present, ({ name, partitionIndex }) => `${partitionIndex}/${name}`).values())
      sizes.set(same[0]!.name, (sizes.get(same[0]!.name) ?? 0) + Math.max(...same.map(({ partitionSize }) => partitionSize)))
  }
  return sizes
}

/** Warns of groups that the link's user may not describe. The source omits them from its list, so they have to be asked for by name. */
async function noteHiddenGroups(source: Source, patterns: string, note: Note): Promise<void> {
  const names = plainNamesIn(patterns)
  for (const name of names.length === patternsIn(patterns).length ? names : [ANY_GROUP]) {
    if (await mayDescribe(source, name)) continue
    const which = name === ANY_GROUP ? 'some groups or all, which' : `the group ${name}, which`
    note(null, 'warning', `the link's user lacks DESCRIBE on ${which} would start here without offsets`)
  }
}

/** Turns a SourceError into a warning: one broker of the source may be down, which should not fail the whole check. */
function unknownPart(what: string, error: unknown, note: Note): null {
  if (!(error instanceof SourceError)) throw error
  note(null, 'warning', `${what} are not known: ${error.message}`)
  return null
}

/**
 * Fetches the first and the last batch of each topic's longest partition, to detect a missing READ permission, old message formats and
 * transactions.
 */
async function sample(source: Source, topics: readonly SourceTopic[], starts: Offsets, ends: Offsets, note: Note): Promise<void> {
  const longest = topics.flatMap(({ name, partitions }) => {
    const [start, end] = [starts.get(name), ends.get(name)]
    if (partitions.length === 0 || !Array.isArray(start)) return []
    const lengths = start.map((offset, at) => (Array.isArray(end) ? end[at]! - offset : 0))
    const partition = lengths.reduce((best, length, at) => (length > lengths[best]! ? at : best), 0)
    const first = start[partition]!
    return [{ name, partition, leaderId: partitions[partition]!.leaderId, first, last: first + Math.max(0, lengths[partition]! - 1) }]
  })
  const noted = new Set<string>()
  for (const side of ['first', 'last'] as const) {
    for (const [leaderId, led] of Map.groupBy(longest, one => one.leaderId)) {
      const connection = await source.connection(leaderId)
      const open = led.filter(({ name }) => !noted.has(name))
      for (let at = 0; at < open.length; at += SAMPLES_PER_REQUEST) {
        const asked = open.slice(at, at + SAMPLES_PER_REQUEST).map(one => ({
          topic: one.name,
          partitions: [{ partition: one.partition, fetchOffset: one[side], partitionMaxBytes: SAMPLE_BYTES }],
        }))
        const { responses } = await connection.send(Fetch, connection.versionOf(Fetch, [5, 12]), {
          maxWaitMs: 0,
          minBytes: 0,
          topics: asked,
        })
        for (const { topic, partitions } of responses) {
          const finding = findingOf(topic, partitions[0]?.errorCode, partitions[0]?.records?.[0])
          if (finding === null) continue
          noted.add(topic)
          note(topic, ...finding)
        }
      }
    }
  }
}

function findingOf(topic: string, errorCode: number | undefined, batch: Uint8Array | undefined): ['error' | 'warning', string] | null {
  if (errorCode === KafkaError.TOPIC_AUTHORIZATION_FAILED) return ['error', refusalText(errorCode, 'READ', `the topic ${topic}`)]
  if (batch === undefined || batch.length < BATCH_HEADER_SIZE) return null
  if (magic(batch, 0) !== MAGIC_V2) return ['error', 'its oldest records have a message format from before Kafka 0.11, which is not copied']
  // A source that is itself Bayou fills offset gaps with markers that have no producer id. Those are not transactions.
  if (!isTransactional(attributes(batch, 0)) || producerId(batch, 0) === NO_PRODUCER_ID) return null
  return ['warning', 'it has transactions, whose producers can move only at the promotion; until then, readers here can see a part of one']
}
