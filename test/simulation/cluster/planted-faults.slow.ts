/** The simulation of clusters can fail: each mistake that the model finds is planted in the real code, and some short run finds it. */
import assert from 'node:assert/strict'
import { mock, test } from 'node:test'
import { DeadLanes } from '../../../storage/recovery/dead-lanes.ts'
import { LaneCheckpoints } from '../../../storage/recovery/lane-checkpoints.ts'
import { MoveOffers } from '../../../storage/recovery/move-offers.ts'
import { Settlement } from '../../../storage/recovery/settlement.ts'
import { Duties } from '../../../storage/tasks/duties.ts'
import type { Duty } from '../../../storage/tasks/duties.ts'
import type { Scope } from '../../../storage/tasks/scope.ts'
import { ShardNetwork } from '../../../storage/shard/shard-network.ts'
import type { ShardRequest, ShardResponse } from '../../../storage/shard/shard-network.ts'
import { LedShard } from '../../../storage/shard/led-shard.ts'
import { Transfers } from '../../../storage/recovery/transfers.ts'
import type { Proposal, ShardReport } from '../../../storage/flush/cut.ts'
import { Journal } from '../../../storage/journal/journal.ts'
import type { PlantedFault } from '../../model/faults.ts'
import { play } from '../runs.ts'
import { reshardsScript, roundsScript, shortScript } from './random-run.ts'
import { ClusterWorld } from './world.ts'

Error.stackTraceLimit = 0

/** Far more than any fault needs: each change of the code leads to other runs. */
const SEEDS_MAX = 1500

const plants: Record<PlantedFault, (world: ClusterWorld) => unknown> = {
  'a successor does not fence': ({ disk }) =>
    mock.method(DeadLanes.prototype, 'fence', async ({ brokerId, incarnation }: { brokerId: number; incarnation: number }) => {
      let end = 0
      while (disk.lanes.get(`${brokerId}/${incarnation}`)?.rows.has(end) === true) end++
      return { fenceSeq: end }
    }),
  'a transfer lacks the state of its bundles': () => around(LaneCheckpoints.prototype, 'encodeTransfer', real => real([])),
  'a transfer does not wait for accepted batches': () => mock.getter(LedShard.prototype, 'hasPending', () => false),
  'the old leader collects the segments of a transfer': () => around(LaneCheckpoints.prototype, 'hold', () => undefined),
  'a transfer is deleted before its bundles are settled': world => around(Transfers.prototype, 'collect', real => withoutHops(world, real)),
  'settled when one checkpoint has the bundle, not both': () => {
    const { get } = Object.getOwnPropertyDescriptor(LaneCheckpoints.prototype, 'count') as { get: () => number }
    mock.getter(LaneCheckpoints.prototype, 'count', function (this: LaneCheckpoints) {
      return 2 * get.call(this)
    })
  },
  'settled while a checkpoint refers to another lane': () => around(Settlement.prototype, 'add', (real, id, epoch) => real(id, epoch, [])),
  'a lane is emptied before its bundles are settled': world => aroundSteps('dead-lanes', step => withoutHops(world, step)),
  'a checkpoint claims bundles that have not arrived': () => around(LaneCheckpoints.prototype, 'recovered', real => real(1_000_000)),
}

/** The model has no offers. */
const offerPlants: Record<string, () => unknown> = {
  'an offered transfer is taken for the next one of its lane': () =>
    around(MoveOffers.prototype, 'take', (real, from, number) => real(from, Number(number) - 1) ?? real(from, number)),
  'an entry that is offered twice is applied twice': () => {
    const { value: adopt } = Object.getOwnPropertyDescriptor(Journal.prototype, 'adopt') as { value: Method }
    mock.method(Journal.prototype, 'adopt', function (this: Journal, entries: Journal['newestEntries']) {
      adopt.call(this, entries)
      if (this.newestEntries.at(-1)?.entry === entries.at(-1)?.entry || entries.at(-1)?.version !== this.state.version) return
      adopt.call(this, [{ ...entries.at(-1), version: this.state.version + 1 }])
    })
  },
}

/** Nor has it shards. */
const roundPlants: Record<string, () => unknown> = {
  'a shard flushes commit markers by itself': () => mock.getter(LedShard.prototype, 'isSplit', () => false),
  'a round ignores open transactions': () => reportWithout({ open: [] }),
  'a round ignores markers beyond the proposals': () => reportWithout({ beyond: [] }),
  'a round does not check that its leaders are current': () =>
    around(ShardNetwork.prototype, 'of', (real, id) => ({ ...(real(id) as object), areCurrent: async () => true })),
  'reports are taken together with the proposals': () => {
    const reports = new Map<string, ShardResponse>()
    aroundCalls(async (real, request) => {
      const key = `${request.shardId} ${request.leaderEpoch}`
      if (request.name === 'report') return reports.get(key)!
      const response = await real(request)
      if (request.name === 'propose' && 'result' in response)
        reports.set(key, await real({ ...request, name: 'report', args: { proposed: (response.result as Proposal).cut } }))
      return response
    })
  },
}

const reshardPlants: Record<string, () => unknown> = {
  'a split does not wait for transactions that the table has half passed': () => around(LedShard.prototype, 'prepareSplit', () => true),
}

for (const [fault, plant] of Object.entries({ ...plants, ...offerPlants, ...roundPlants, ...reshardPlants })) {
  const script = fault in roundPlants ? roundsScript : fault in reshardPlants ? reshardsScript : shortScript
  test(`the simulation finds a planted fault: ${fault}`, async t => {
    for (let seed = 1; seed <= SEEDS_MAX; seed++) {
      const world = new ClusterWorld(seed, undefined, true)
      plant(world)
      await play(world, script).finally(() => mock.reset())
      const [broken] = world.violations
      if (broken === undefined) continue
      assert.deepEqual((await play(new ClusterWorld(seed, undefined, true), script)).violations, [], 'also without the fault')
      return t.diagnostic(`seed ${seed}, ${broken}`)
    }
    assert.fail(`${SEEDS_MAX} runs have not found it`)
  })
}

type Method = (...args: unknown[]) => unknown

/** Replaces a method by a function that gets the real one and the arguments. */
function around<T extends object>(prototype: T, name: keyof T & string, instead: (real: Method, ...args: unknown[]) => unknown): void {
  const methods = prototype as Record<string, Method>
  const real = methods[name]!
  mock.method(methods, name, function (this: T, ...args: unknown[]) {
    return instead(real.bind(this), ...args)
  })
}

/** The same for the steps of the duties of one kind. */
function aroundSteps(kind: string, instead: (real: Method) => unknown): void {
  around(Duties.prototype, 'add', (real, added, owner) => {
    const duty = added as Duty
    const begin = (term: Scope) => instead.bind(null, duty.begin(term))
    return real(duty.kind === kind ? { ...duty, begin } : duty, owner)
  })
}

type Receive = (request: ShardRequest) => Promise<ShardResponse>

function aroundCalls(instead: (real: Receive, request: ShardRequest) => Promise<ShardResponse>): void {
  around(ShardNetwork.prototype, 'receive', (real, request) => instead(real as Receive, request as ShardRequest))
}

function reportWithout(emptied: Partial<ShardReport>): void {
  aroundCalls(async (real, request) => {
    const response = await real(request)
    return request.name === 'report' && 'result' in response ? { result: { ...(response.result as ShardReport), ...emptied } } : response
  })
}

/** Until its first `await`, the task sees a journal without hops. */
function withoutHops({ disk }: ClusterWorld, task: Method): unknown {
  const state = mock.getter(Journal.prototype, 'state', () => ({ ...disk.journal, leaders: new Map() }))
  try {
    return task()
  } finally {
    state.mock.restore()
  }
}
