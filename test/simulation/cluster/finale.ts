/**
 * The end of a run of a cluster: the faults end, and the brokers that are left must come to rest. Then every topic is served
 * and flushed, every bundle is settled, every dead lane is retired, and everything is compared with the ledger.
 */
import { isLive, openHops } from '../../../storage/journal/cluster-state.ts'
import { shardCount, shardWidth, shardsOf } from '../../../storage/journal/shards.ts'
import { checkTidy } from '../checkers/tidy.ts'
import { CommittedReader, checkTransactionsInTable } from '../checkers/transactions.ts'
import { compare, PURGED_MS } from '../finale.ts'
import type { TopicLedger } from '../ledger.ts'
import { killAndDamage } from './accidents.ts'
import type { ClusterWorld } from './world.ts'

/** After an outage of the store, the next checkpoint may wait for half a minute. */
const LIMIT_MS = 45_000

/** `isThorough`: it also waits for the removal of all garbage, and ends with the death of all brokers and the start of another one. */
export async function clusterFinale(world: ClusterWorld, isThorough: boolean): Promise<void> {
  world.draining = true
  world.rules = []
  for (const { door, process } of world.brokers) {
    door.rules = []
    process.disarm()
    process.resume(world.env.oneIn(2))
  }
  await Promise.all(world.brokers.map(({ door }) => door.landed()))
  if (!(await comeToRest(world, !isThorough))) return
  for (const broker of world.brokers) broker.isPinned = true
  await compareAll(world)
  for (const check of world.lastChecks) await check()
  if (!isThorough) return

  const { checkpointIntervalMs, flushedKeptMs = 0 } = world.settings.engine
  await world.until('deleted topics were purged', PURGED_MS, () => world.disk.journal.deletedTopics.size === 0)
  for (const ms of [flushedKeptMs, checkpointIntervalMs * 4]) {
    await world.env.clock.sleep(ms)
    for (const { engine } of world.serving()) await engine!.checkpoint()
  }
  await checkTidy(world, world.serving())
  for (const broker of world.serving()) await killAndDamage(world, broker)
  if (await comeToRest(world, true)) await compareAll(world)
}

/** `hurries`: brokers do not wait for the time of their next checkpoint. */
async function comeToRest(world: ClusterWorld, hurries: boolean): Promise<boolean> {
  let haveClientsEnded = false
  void (async () => {
    // The creation of a topic adds clients.
    for (const { done } of world.clients) await done
    haveClientsEnded = true
  })()
  const endMs = world.env.nowMs + LIMIT_MS
  while (world.violations.length === 0) {
    if (!world.brokers.some(({ process, fenced }) => process.alive && !fenced)) world.join()
    const why = unrest(world) ?? (haveClientsEnded ? null : 'clients wait')
    if (why === null) return true
    if (world.env.nowMs > endMs) world.fail(`liveness: ${LIMIT_MS} ms after the last fault, ${why}`)
    if (hurries)
      for (const broker of world.serving())
        if (!broker.isBusy) void broker.perform(() => broker.engine!.checkpoint().catch(() => undefined))
    await world.env.clock.sleep(50)
  }
  return false
}

/** What is still to happen; null if nothing is. */
export function unrest(world: ClusterWorld): string | null {
  const { journal } = world.disk
  const living = world.brokers.filter(({ process, fenced }) => process.alive && !fenced)
  for (const { name, serving, engine, journal: known } of living) {
    if (!serving) return `${name} starts or stops`
    if (!isLive(journal, engine!.incarnation)) return `${name} does not know that it is fenced`
    if (known!.state.incarnations.get(engine!.incarnation)!.status !== 'serving') return `${name} drains`
  }
  for (const ledger of existing(world).flatMap(({ partitions }) => partitions)) {
    const shard = world.leader(ledger)?.engine!.shardOf(ledger.topic.record.id, ledger.partition)
    if (shard?.isClosed !== false || ledger.partition >= shard.partitions.end) return `${ledger.name} is not served`
    if (shard.logs.some(log => log.flushedOffset < log.logEndOffset)) return `${ledger.name} is not flushed`
  }
  for (const topic of journal.topics.values()) {
    const width = shardWidth(topic)
    const isPinned = shardCount(topic) === Math.ceil(topic.partitions / width) && shardsOf(topic).every(({ first }) => first % width === 0)
    if (width !== Infinity && !isPinned) return `the shards of ${topic.name} differ from its config`
  }
  if (openHops(journal).length > 0) return `hops are left: ${JSON.stringify(openHops(journal))}`
  if (journal.incarnations.size > living.length) return `some of the lanes ${[...journal.incarnations.keys()].join()} are not retired`
  if (living.some(({ engine }) => engine!.heldTransfers > 0)) return 'transfers are left'
  return living.some(broker => broker.isBusy) ? 'a move or a drain has not ended' : null
}

export async function compareAll(world: ClusterWorld): Promise<void> {
  for (const topic of existing(world)) {
    const transactions = world.transactions.get(topic)
    if (transactions === undefined) await compare(world, [topic], true)
    else {
      for (const ledger of topic.partitions) await new CommittedReader(world, ledger).check(transactions)
      await checkTransactionsInTable(world, topic, transactions)
    }
  }
}

function existing({ topics }: ClusterWorld): TopicLedger[] {
  return topics.filter(topic => !topic.deleteRequested)
}
