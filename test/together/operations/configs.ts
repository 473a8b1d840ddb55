/** Changes of the configs of a live topic. A script has times in days. */
import { configure } from '../model.ts'
import type { Held, Run } from '../run.ts'
import type { Operation, Operations } from './operation.ts'

/** The name of each config, and the values that are drawn. `none` removes it. */
export const choices = {
  format: ['bayou.value.format', 'auto', 'auto', 'bytes'],
  policy: ['cleanup.policy', 'delete', 'compact', 'compact', 'compact,delete'],
  /** With a week, compaction leaves records alone until retention has passed them. */
  segment: ['segment.ms', '0.00001', '0.00001', '7'],
  retention: ['retention.ms', '-1', '2', '2', '5'],
  tableRetention: ['bayou.table.retention.ms', 'none', '-1', '-1', '4'],
  current: ['bayou.current.table', 'true', 'true', 'false'],
  shards: ['bayou.shard.partitions', '1', '1', '2', '100'],
} as const

export const configs: Operations = {
  ...Object.fromEntries(
    Object.entries(choices).map(([name, [, ...values]]): [string, Operation] => [
      name,
      {
        draw: draw => [draw.one(...values)],
        ...((name === 'format' || name === 'shards') && { overlapsBackup: true }),
        run: (run, held, value) => alter(run, held, `${name}=${value}`),
      },
    ]),
  ),
  partitions: {
    async run(run, { cluster, topic }) {
      const partitions = topic.partitions + 1
      const answer = await cluster.api('POST', `/topics/${topic.name}/partitions`, { partitions })
      if (run.isDone('partitions', answer, 'INVALID_PARTITIONS')) topic.partitions = partitions
    },
  },
}

/** Reads words such as `retention=2`. */
export function configsOf({ world }: Run, words: readonly string[]): Record<string, string | null> {
  return Object.fromEntries(
    words.map(word => {
      const [name, value] = word.split('=') as [keyof typeof choices, string]
      const [config] = choices[name]
      return [
        config,
        value === 'none' ? null : config.endsWith('.ms') && value !== '-1' ? `${Math.ceil(Number(value) * world.dayMs)}` : value,
      ]
    }),
  )
}

async function alter(run: Run, { cluster, topic }: Held, word: string): Promise<void> {
  const changes = configsOf(run, [word])
  if ('bayou.value.format' in changes) topic.formatChangedMs = Infinity
  const answer = await cluster.api('PATCH', `/topics/${topic.name}/configs`, { configs: changes })
  if ('bayou.value.format' in changes) topic.formatChangedMs = run.nowMs
  if (run.isDone('a config', answer)) configure(topic, changes, run.nowMs, run.world.lagMs)
}
