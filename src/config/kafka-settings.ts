/**
 * Settings of Apache Kafka's broker that Bayou does not have, so that the file of an existing cluster can be used. Settings with another
 * name or unit here are translated, settings without effect are ignored and logged, and settings for security that does not exist here are
 * refused.
 */
import type { Setting } from './setting.ts'
import { settingNames, settingOf } from './settings.ts'
import type { SettingName } from './settings.ts'

export type KafkaSetting =
  /** The value is applied to the setting `name`. If several translations target the same setting, the highest `rank` wins, as in Kafka. */
  | { readonly kind: 'translated'; readonly name: SettingName; readonly raw: unknown; readonly rank: number }
  | { readonly kind: 'ignored' }
  | { readonly kind: 'refused'; readonly reason: string }

const ownNames: ReadonlySet<string> = new Set(settingNames)

export function isSettingName(name: string): name is SettingName {
  return ownNames.has(name)
}

/** Returns the declaration of a setting, whose name may have the prefix `listener.name.<listener>.`. Null if Bayou has no such setting. */
export function declarationOf(name: string): Setting<unknown> | null {
  const own = withoutListener(name)
  return isSettingName(own) ? settingOf(own) : null
}

function withoutListener(name: string): string {
  return name.replace(/^listener\.name\.[^.]+\./, '')
}

const hourMs = 3_600_000
const minuteMs = 60_000

/** Families of settings for what does not exist here: controllers, followers, tiers, ZooKeeper, tuning of newer groups, replication. */
const ignoredFamilies =
  /^(controller|group\.share|group\.streams|internal|kafka\.metrics|log\.remote|metadata|metrics|quota|remote|replica|replication\.quota|share|zookeeper)\./

const ignored: ReadonlySet<string> = new Set(
  `add.partitions.to.txn.retry.backoff.max.ms add.partitions.to.txn.retry.backoff.ms alter.log.dirs.replication.quota.window.num
  alter.log.dirs.replication.quota.window.size.seconds background.threads
  broker.id.generation.enable compression.gzip.level compression.lz4.level compression.zstd.level
  config.providers control.plane.listener.name controlled.shutdown.enable controlled.shutdown.max.retries controlled.shutdown.retry.backoff.ms
  cordoned.log.dirs delete.records.purgatory.purge.interval.requests early.start.listeners eligible.leader.replicas.enable
  fetch.purgatory.purge.interval.requests follower.fetch.last.tiered.offset.enable group.consumer.assignment.interval.ms
  group.consumer.max.assignment.interval.ms group.consumer.min.assignment.interval.ms group.consumer.regex.refresh.interval.ms
  group.coordinator.append.linger.ms group.coordinator.background.threads group.coordinator.cached.buffer.max.bytes
  group.coordinator.new.enable group.coordinator.rebalance.protocols group.coordinator.threads initial.broker.registration.timeout.ms
  inter.broker.protocol.version
  leader.imbalance.per.broker.percentage log.cleaner.io.buffer.load.factor log.cleaner.io.buffer.size
  log.cleaner.io.max.bytes.per.second log.cleaner.threads log.dir log.dir.failure.timeout.ms log.dirs log.flush.interval.messages
  log.flush.interval.ms log.flush.offset.checkpoint.interval.ms log.flush.scheduler.interval.ms
  log.flush.start.offset.checkpoint.interval.ms log.index.interval.bytes log.index.size.max.bytes log.initial.task.delay.ms
  log.local.retention.bytes log.local.retention.ms log.message.downconversion.enable log.message.format.version log.preallocate
  log.roll.jitter.hours log.roll.jitter.ms max.connections.per.ip.overrides
  max.request.partition.size.limit metric.reporters num.io.threads num.network.threads num.recovery.threads.per.data.dir
  num.replica.alter.log.dirs.threads num.replica.fetchers offsets.commit.required.acks offsets.topic.compression.codec
  offsets.topic.replication.factor offsets.topic.segment.bytes process.roles producer.id.expiration.check.interval.ms
  producer.purgatory.purge.interval.requests queued.max.requests request.timeout.ms reserved.broker.max.id server.max.startup.time.ms
  socket.connection.setup.timeout.max.ms socket.connection.setup.timeout.ms socket.listen.backlog.size socket.receive.buffer.bytes
  sasl.mechanism.inter.broker.protocol socket.send.buffer.bytes ssl.allow.dn.changes ssl.allow.san.changes ssl.endpoint.identification.algorithm ssl.keymanager.algorithm ssl.protocol
  ssl.provider ssl.secure.random.implementation ssl.trustmanager.algorithm telemetry.max.bytes transaction.state.log.load.buffer.size transaction.state.log.min.isr
  transaction.state.log.replication.factor transaction.state.log.segment.bytes transaction.two.phase.commit.enable
  unclean.leader.election.enable unclean.leader.election.interval.ms unstable.api.versions.enable unstable.feature.versions.enable`.split(
    /\s+/,
  ),
)

const notHere = /^(sasl\..*|delegation\.token\..*|security\.providers|principal\.builder\.class)$/
const policies = /^(create\.topic\.policy\.class\.name|alter\.config\.policy\.class\.name|client\.quota\.callback\.class)$/

/** Decides what to do with a setting that Bayou does not have. Returns null if Kafka does not know it either. */
export function kafkaSetting(name: string, raw: unknown): KafkaSetting | null {
  switch (name) {
    case 'broker.id':
      return translated('node.id', raw)
    case 'log.retention.minutes':
      return translated('log.retention.ms', multiplied(raw, minuteMs), 2)
    case 'log.retention.hours':
      return translated('log.retention.ms', multiplied(raw, hourMs), 1)
    case 'log.roll.hours':
      return translated('log.roll.ms', multiplied(raw, hourMs))
    case 'security.inter.broker.protocol':
      return { kind: 'ignored' }
    case 'ssl.engine.factory.class':
      return { kind: 'refused', reason: 'Java classes cannot be loaded' }
    case 'ssl.keystore.password':
    case 'ssl.truststore.password':
      return { kind: 'refused', reason: 'PEM files have no store password. For an encrypted private key, use ssl.key.password' }
    default:
      if (ignored.has(name) || ignoredFamilies.test(name)) return { kind: 'ignored' }
      if (/(^|\.)sasl\.jaas\.config$/.test(name))
        return { kind: 'refused', reason: 'JAAS is not supported. Create users with kafka-configs.sh, or list them in sasl.users' }
      if (notHere.test(name)) return { kind: 'refused', reason: 'Bayou does not support this Kafka feature' }
      return policies.test(name) ? { kind: 'refused', reason: 'Java classes cannot be loaded' } : null
  }
}

function translated(name: SettingName, raw: unknown, rank = 1): KafkaSetting {
  return { kind: 'translated', name, raw, rank }
}

/** Converts a time to milliseconds. -1 is left as it is, since it means "no limit" in every unit. */
function multiplied(raw: unknown, factor: number): unknown {
  return (typeof raw === 'string' || typeof raw === 'number') && /^\+?\d+$/.test(String(raw)) ? Number(raw) * factor : raw
}

const lists = /(^|\.)(listeners|listener\.security\.protocol\.map|log\.cleanup\.policy|ssl\.cipher\.suites)$/

/** Rewrites the spellings that Kafka accepts, such as `TRUE` or `compact, delete`, to those of our settings. */
export function kafkaValue(name: string, text: string): string {
  const own = withoutListener(name)
  const type = declarationOf(name)?.type
  const value = text.trim()
  if (type === 'boolean' || own === 'ssl.client.auth' || own === 'group.consumer.migration.policy') return value.toLowerCase()
  if (type === 'double' && /^[\d.]+e[+-]?\d+$/i.test(value)) return Number(value).toFixed(20)
  if (/^log\.retention\.(ms|minutes|hours|bytes)$/.test(own) && /^-0*[1-9]\d*$/.test(value)) return '-1'
  if (type !== 'list' && !lists.test(own)) return value
  const list = value
    .split(',')
    .flatMap(item => item.trim() || [])
    .join(',')
  return own === 'listener.security.protocol.map' ? list.toUpperCase() : list
}

/**
 * Removes the listeners that `controller.listener.names` names from a list of listeners. They usually have no authentication, and must not
 * be opened to clients.
 */
export function withoutControllers(list: string, controllers: string): string {
  const names = controllers.split(',').map(name => `${name.trim().toUpperCase()}://`)
  return list
    .split(',')
    .filter(item => !names.some(name => item.trim().toUpperCase().startsWith(name)))
    .join(',')
    .trim()
}
