/** Infers the applications of a source from its groups and topic names (ADR 28). An application has to migrate with all its topics. */

export interface SourceGroup {
  readonly name: string
  readonly protocolType: string
  /** The topics in which the group has committed offsets. */
  readonly topics: readonly string[]
}

export const applicationKinds = ['consumer', 'streams', 'connect'] as const

export interface Application {
  /** The name of its group. For a Connect cluster without a group, the common part of its topic names. */
  readonly name: string
  readonly kind: (typeof applicationKinds)[number]
  /** Sorted. Empty for a cluster of Connect whose topics are not recognised. */
  readonly topics: readonly string[]
}

export const CONNECT_PROTOCOL = 'connect'
/** The suffixes of Kafka Streams' internal topics. Streams purges the records of all but changelogs once it has read them. */
const STREAMS_TOPIC = /-(?:changelog|repartition|subscription-(?:registration|response)-topic)$/i
const FOREIGN_KEY_TOPIC = /-SUBSCRIPTION-(?:REGISTRATION|RESPONSE)-\d{10}-topic$/
const CONNECT_TOPIC = /^(.*?)[._-]?(config|offset|status)(?:e?s)?((?:[._-].*)?)$/i

/** Returns the applications, sorted by name. `groups` and `topicNames` must be all groups and topics of the source. */
export function applicationsOf(groups: readonly SourceGroup[], topicNames: ReadonlySet<string>): Application[] {
  const consuming = groups.filter(({ protocolType }) => protocolType !== CONNECT_PROTOCOL)
  const names = new Set(consuming.map(({ name }) => name))
  const internal = Map.groupBy(topicNames, topic => ownerOf(topic, names))
  const consumers = consuming.flatMap(({ name, protocolType, topics: read }): Application[] => {
    const own = internal.get(name) ?? []
    const topics = [...new Set([...read.filter(topic => topicNames.has(topic)), ...own])].sort()
    return topics.length === 0 ? [] : [{ name, kind: own.length > 0 || protocolType === 'streams' ? 'streams' : 'consumer', topics }]
  })
  const workers = groups.filter(({ protocolType }) => protocolType === CONNECT_PROTOCOL).map(({ name }) => name)
  return [...consumers, ...connectClusters(workers, topicNames)].sort((a, b) => (a.name < b.name ? -1 : 1))
}

/** Whether Kafka Streams deletes the records of a topic with this name as soon as it has read them. */
export function isRepartitionTopic(name: string): boolean {
  return streamsSuffixAt(name) >= 0 && !name.endsWith('-changelog')
}

function streamsSuffixAt(topic: string): number {
  return (STREAMS_TOPIC.exec(topic) ?? FOREIGN_KEY_TOPIC.exec(topic))?.index ?? -1
}

/** Streams names a topic GROUP-NAME-SUFFIX. If the groups `billing` and `billing-v2` both fit, the longer one counts. */
function ownerOf(topic: string, groups: ReadonlySet<string>): string | null {
  for (let end = streamsSuffixAt(topic); end > 0;) {
    end = topic.lastIndexOf('-', end - 1)
    if (end > 0 && groups.has(topic.slice(0, end))) return topic.slice(0, end)
  }
  return null
}

/**
 * Finds the Kafka Connect clusters. Only the workers' configuration names a cluster's three topics, so they are guessed: three names that
 * differ only in the words config, offset and status are assigned to the group with the most similar name.
 */
function connectClusters(groups: readonly string[], topicNames: ReadonlySet<string>): Application[] {
  const parts = [...topicNames].flatMap(topic => {
    const [, before, role, after] = CONNECT_TOPIC.exec(topic) ?? []
    return role === undefined ? [] : [{ topic, role: role.toLowerCase(), stem: `${before}${after}`.replace(/^[._-]/, '') }]
  })
  const triples = new Map(
    [...Map.groupBy(parts, ({ stem }) => stem)].filter(([, some]) => new Set(some.map(({ role }) => role)).size === 3),
  )
  const clusters: Application[] = []
  const left = new Set(groups)
  const add = (name: string, stem: string | null): void => {
    clusters.push({
      name,
      kind: 'connect',
      topics:
        stem === null
          ? []
          : triples
              .get(stem)!
              .map(({ topic }) => topic)
              .sort(),
    })
    left.delete(name)
    if (stem !== null) triples.delete(stem)
  }
  const pairs = groups.flatMap(group => Array.from(triples.keys(), stem => ({ group, stem, score: likeness(group, stem) })))
  for (const { group, stem } of pairs.filter(({ score }) => score > 0).sort((a, b) => b.score - a.score))
    if (left.has(group) && triples.has(stem)) add(group, stem)
  if (left.size === 1 && triples.size === 1) add([...left][0]!, [...triples.keys()][0]!)
  // Three topics without a group may still be a Connect cluster: the source forgets the group once its workers have stopped.
  for (const stem of triples.keys()) if (/connect/i.test(stem)) add(stem, stem)
  for (const group of left) add(group, null)
  return clusters
}

/** The share of their words that two names have in common. */
function likeness(a: string, b: string): number {
  const [some, others] = [a, b].map(name => new Set(name.toLowerCase().split(/[._-]+/))) as [Set<string>, Set<string>]
  const common = [...some].filter(word => others.has(word)).length
  return common / (some.size + others.size - common)
}
