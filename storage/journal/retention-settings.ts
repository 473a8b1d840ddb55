/** The topic configs whose change can delete records, each with the setting that supplies it. A broker names these settings in its `host`. */
export const retentionSettings: Readonly<Record<string, string>> = {
  'retention.ms': 'log.retention.ms',
  'retention.bytes': 'log.retention.bytes',
  'cleanup.policy': 'log.cleanup.policy',
  'min.compaction.lag.ms': 'log.cleaner.min.compaction.lag.ms',
  'delete.retention.ms': 'log.cleaner.delete.retention.ms',
}
