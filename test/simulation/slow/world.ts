/** Whole brokers with lifelines and without a supervisor. One that is fenced joins again, in the steps of `src/start/launch.ts`. */
import type { BrokerParts, RunningBroker } from '../../../src/broker.ts'
import { Peers } from '../../../src/peers/peers.ts'
import { Pauses } from '../../../src/start/rejoin.ts'
import { FoundSilentError, NetworkHealedError } from '../../../src/wiring/open-member.ts'
import type { PeerNetwork } from '../../../storage/cluster/context.ts'
import { ClusterMember } from '../../../storage/cluster/member.ts'
import type { Env } from '../../../storage/env.ts'
import type { Journal } from '../../../storage/journal/journal.ts'
import type { FaultRule } from '../../support/faulty-store.ts'
import type { ObjectStore } from '../../../storage/objects/object-store.ts'
import { RetryingStore } from '../../../storage/objects/retrying-store.ts'
import { SupersededError } from '../../../storage/recovery/recovery.ts'
import { withTimeout } from '../../../storage/tasks/timeout.ts'
import { VirtualNetwork } from '../cluster/lifelines.ts'
import type { SimBroker } from '../sim-broker.ts'
import type { Host } from '../wide/network.ts'
import { replaceOutside } from '../wide/outside.ts'
import { WideWorld } from '../wide/world.ts'
import { StoreBehindLine } from './line.ts'
import type { Line } from './line.ts'

/** A process, through all its incarnations. Each of these is a `SimBroker`. */
export class Machine {
  broker!: SimBroker
  /** `lost`: its connections stay open. */
  end: 'crashed' | 'lost' | null = null
  line: Line | undefined
  readonly pauses: Pauses
  readonly #rules: FaultRule[] = []
  #stepMs = 0
  #isStalled = false
  readonly #world: SlowWorld

  constructor(world: SlowWorld) {
    this.#world = world
    this.pauses = new Pauses(world.env.clock)
  }

  addRule(rule: FaultRule): void {
    this.#rules.push(rule)
    this.set({})
  }

  /** What is not named stays as it is. */
  set({ stepMs = this.#stepMs, isStalled = this.#isStalled }): void {
    const { door, process } = this.broker
    door.rules = [...this.#rules, ...this.#world.rules]
    process.stepMs = this.#stepMs = stepMs
    this.#isStalled = isStalled
    if (isStalled) process.pause()
    else process.resume()
  }
}

const members = new WeakMap<Journal, ClusterMember>()
// oxlint-disable-next-line typescript/unbound-method
const { join } = ClusterMember.prototype

export class SlowWorld extends WideWorld {
  override readonly giveUpMs = 600_000
  /** By node id. */
  readonly machines = new Map<number, Machine>()
  readonly lifelines = new VirtualNetwork(this.env.clock)
  readonly #networks = new Map<Peers, PromiseWithResolvers<PeerNetwork>>()

  /** For the whole process, until the next call. */
  replaceOutside(): void {
    replaceOutside(this)
    const networkOf = (peers: Peers): Promise<PeerNetwork> => this.#networkOf(peers).promise
    Peers.prototype.openLifeline = async function (to, signal) {
      return await (await networkOf(this)).connect(to, signal)
    }
    Peers.prototype.isRefusedBy = async function (broker) {
      return await (await networkOf(this)).refuses(broker)
    }
    ClusterMember.prototype.join = function (deps, ...rest) {
      members.set(deps.journal, this)
      return join.call(this, deps, ...rest)
    }
  }

  override join(nodeId = this.machines.size + 1): SimBroker {
    const machine = this.machines.get(nodeId) ?? new Machine(this)
    this.machines.set(nodeId, machine)
    const broker = (machine.broker = super.join(nodeId))
    machine.set({})
    void broker.started.then(() => (broker.failed === null ? undefined : this.#rejoin(nodeId)))
    return broker
  }

  protected override storeOf({ process, door, settings }: SimBroker, env: Env): ObjectStore {
    const machine = this.machines.get(settings.engine.nodeId as number)!
    return new RetryingStore(process.store(new StoreBehindLine(door, () => machine.line)), env)
  }

  protected override async open(parts: BrokerParts): Promise<RunningBroker> {
    return await super.open(parts).catch((error: unknown) => {
      if (error instanceof SupersededError) this.fail(`the process of node ${parts.config['node.id']} ends: ${error.message}`)
      throw error
    })
  }

  protected override async live({ broker, running }: Host): Promise<void> {
    const { process } = broker
    const { nodeId, incarnation, services } = running
    const host = { incarnation: () => incarnation, member: () => members.get(services.journal)!, step: process.step.bind(process) }
    this.#networkOf(services.peers).resolve(this.lifelines.add(host))
    process.whenStopped(how => how === 'kill' && this.machines.get(nodeId)!.end !== 'lost' && this.lifelines.remove(host))
    const error = await running.fatal
    broker.fenced = true
    if (!(error instanceof FoundSilentError || error instanceof NetworkHealedError))
      return this.fail(`the process of node ${nodeId} ends: ${error.message}`)
    await withTimeout(process.clock, services.config['shutdown.timeout.ms'], running.stop())
    broker.kill()
    await this.#rejoin(nodeId)
  }

  async #rejoin(nodeId: number): Promise<void> {
    const machine = this.machines.get(nodeId)!
    await this.env.clock.sleep(machine.pauses.next())
    if (machine.end !== null) return
    this.count('rejoins')
    this.note(`node ${nodeId} joins again`)
    this.join(nodeId)
  }

  /** Resolves when the start of its broker has ended. */
  #networkOf(peers: Peers): PromiseWithResolvers<PeerNetwork> {
    if (!this.#networks.has(peers)) this.#networks.set(peers, Promise.withResolvers())
    return this.#networks.get(peers)!
  }
}
