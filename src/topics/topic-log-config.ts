/** Converts the configs of a topic into the options of its partition logs, of the flusher and of maintenance. */
import { columnsLevel } from '../../storage/journal/cluster-changes.ts'
import type { TopicRecord } from '../../storage/journal/entries.ts'
import { isMirror } from '../../storage/journal/links.ts'
import { retentionRuleOf } from '../../storage/retention-rule.ts'
import type { TopicLogConfig, ValuesConfig } from '../../storage/partition/types.ts'
import { parseHints } from '../../storage/values/json-forms/hints.ts'
import type { Hint } from '../../storage/values/json-forms/hints.ts'
import { hasSchemas } from '../../storage/values/value-formats.ts'
import type { RecordFormats } from '../../storage/values/value-formats.ts'
import type { Config } from '../config/settings.ts'
import { sqlTypesOf } from './row-fields.ts'
import { configsOf, effectiveTopicConfig, FIELD_NAMES, topicConfigDefinition } from './topic-configs.ts'
import { isInternalTopic } from './topic-names.ts'
import { isDerived } from '../../storage/journal/derivations.ts'
import { partNamed } from '../../storage/record-names.ts'

export function logConfigOfTopic(topic: TopicRecord, config: Config): TopicLogConfig {
  const usual = logConfigOf(isInternalTopic(topic.name) ? { ...topic.configs, ...internalFormats } : configsOf(topic), config)
  if (isInternalTopic(topic.name)) return { ...usual, isInternal: true }
  const copiedEnds = topic.mirror?.ends
  if (!isMirror(topic) && !isDerived(topic)) return copiedEnds === undefined ? usual : { ...usual, copiedEnds }
  // All records come from a source, so rows of other programs get no offsets.
  const { pollIntervalMs: _pollIntervalMs, ...kept } = usual
  if (!isDerived(topic)) return { ...kept, isMirror: true }
  return { ...kept, isDerived: true, ...(kept.values && { values: { ...kept.values, sqlTypes: sqlTypesOf(topic) } }) }
}

/** Returns the config for a cluster whose journal has this level. */
export function atLevel(level: number, config: TopicLogConfig): TopicLogConfig {
  const rules = level >= columnsLevel ? { hasNewLayout: true } : { mayRollBack: true }
  return config.values === undefined ? config : { ...config, values: { ...config.values, ...rules } }
}

/** `own`: the configs that the topic has itself; for the others the settings of the broker count. */
export function logConfigOf(own: Readonly<Record<string, string>>, config: Config): TopicLogConfig {
  const value = (name: string): string => effectiveTopicConfig(topicConfigDefinition(name)!, own, config).trim()
  const compression = value('compression.type')
  const flushIntervalMs = Number(value('bayou.table.flush.interval.ms'))
  return {
    maxMessageBytes: Number(value('max.message.bytes')),
    maxDecompressedMessageBytes: Number(value('max.decompressed.message.bytes')),
    timestampType: value('message.timestamp.type') === 'LogAppendTime' ? 'LogAppendTime' : 'CreateTime',
    timestampBeforeMaxMs: timestampLimitMs('before', own, value),
    timestampAfterMaxMs: timestampLimitMs('after', own, value),
    compression: compression === 'uncompressed' ? 'none' : (compression as TopicLogConfig['compression']),
    ...compressionLevelOf(compression, value),
    ...retentionRuleOf(value),
    flushIntervalMs,
    ...(flushIntervalMs > config['table.flush.interval.ms'] && { hasLongFlushInterval: true }),
    flushBytes: Number(value('bayou.table.flush.bytes')),
    pollIntervalMs: Number(value('bayou.table.poll.interval.ms')),
    ...(own['bayou.table.poll.interval.ms'] !== undefined && { hasOwnPollInterval: true }),
    segment: { bytes: Number(value('segment.bytes')), ms: Number(value('segment.ms')) },
    fileDeleteDelayMs: Number(value('file.delete.delay.ms')),
    ...valuesOf(value),
    ...backfillLimitOf(value),
    ...validationOf(value),
  }
}

/** Internal topics have the records of the coordinators, whatever the settings of the broker say about values and keys. */
export const internalFormats = { 'bayou.value.format': 'bytes', 'bayou.key.format': 'bytes', 'bayou.value.validate': 'none' } as const

/** How the values and keys of a topic become columns, and how they would with `bayou.value.format=auto`. */
export function formatsOf(
  topic: Pick<TopicRecord, 'configs' | 'inherited'>,
  config: Config,
): { values: ValuesConfig | undefined; auto: ValuesConfig } {
  const own = configsOf(topic)
  return { values: logConfigOf(own, config).values, auto: logConfigOf({ ...own, 'bayou.value.format': 'auto' }, config).values! }
}

type Value = (name: string) => string

function valuesOf(value: Value): Pick<TopicLogConfig, 'values'> {
  const format = value('bayou.value.format') as NonNullable<RecordFormats['format']>
  const keyFormat = value('bayou.key.format') as NonNullable<RecordFormats['keyFormat']> | 'bytes'
  if (format === 'bytes' && keyFormat === 'bytes') return {}
  const fieldNames = value(FIELD_NAMES)
    .split(',')
    .flatMap(name => partNamed(name.trim()) ?? [])
  return {
    values: {
      format,
      columnsMax: Number(value('bayou.value.columns.max')),
      ...(value('bayou.value.columns') === 'fixed' && { hasFixedColumns: true }),
      ...(fieldNames.length > 0 && { fieldNames }),
      ...(keyFormat !== 'bytes' && { keyFormat }),
      ...(hasSchemas(format) && subjectOf(value)),
      ...(format !== 'bytes' && jsonHintsOf(value)),
    },
  }
}

function backfillLimitOf(value: Value): Pick<TopicLogConfig, 'backfillBytesMax'> {
  const bytes = Number(value('bayou.table.retype.bytes.max'))
  return bytes < 0 ? {} : { backfillBytesMax: bytes }
}

function jsonHintsOf(value: Value): { jsonHints?: readonly Hint[] } {
  // A later release may have stored hints that this one does not know. They can be ignored: consumers get the same messages back without
  // hints.
  const hints = parseHints(value('bayou.value.json.hints'))
  if (typeof hints === 'string') return { jsonHints: [] }
  return hints.length > 0 ? { jsonHints: hints } : {}
}

function validationOf(value: Value): Pick<TopicLogConfig, 'validation'> {
  const depth = value('bayou.value.validate')
  if (depth === 'columns') return { validation: depth }
  return depth === 'id' || depth === 'full' ? { validation: { depth, ...subjectOf(value) } } : {}
}

function subjectOf(value: Value): { subject?: string; message?: string } {
  const [subject, message] = [value('bayou.value.subject'), value('bayou.value.message')]
  return { ...(subject !== '' && { subject }), ...(message !== '' && { message }) }
}

/** Kafka 3 had one config for both directions. It counts if the one for this direction is not set. */
function timestampLimitMs(direction: 'before' | 'after', own: Readonly<Record<string, string>>, value: Value): number {
  const name = `message.timestamp.${direction}.max.ms`
  const both = own['message.timestamp.difference.max.ms']
  return Number(own[name] === undefined && both !== undefined ? both : value(name))
}

/** Empty if the codec has no levels or the default of its library is asked for. */
function compressionLevelOf(compression: string, value: Value): { compressionLevel?: number } {
  if (compression !== 'gzip' && compression !== 'zstd') return {}
  const level = Number(value(`compression.${compression}.level`))
  return compression === 'gzip' && level === -1 ? {} : { compressionLevel: level }
}
