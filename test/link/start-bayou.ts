import { TestCluster } from '../support/cluster.ts'
import { Target } from './support.ts'

/** A cluster with the command line of its last broker. `owner` stops it: a test, or its file. */
export async function startBayou(
  owner: { after(stop: () => Promise<unknown>): void },
  count: number,
  more: Readonly<Record<string, string>> = {},
): Promise<[TestCluster, Target]> {
  const flags = {
    '--http': '127.0.0.1:0',
    '--num-partitions': '4',
    // Only with a retention does a mirror take records that its source has deleted for lost.
    '--log-retention-ms': '604800000',
    '--offsets-topic-num-partitions': '2',
    '--sql-timeout-ms': '150000',
    '--log-level': process.env['LINK_LOG'] ?? 'silent',
  }
  const cluster = await TestCluster.start(count, { flags: { ...flags, ...more } })
  const side = Target.of(cluster.brokers.at(-1)!)
  owner.after(() => side.close().then(() => cluster.stop()))
  return [cluster, side]
}
