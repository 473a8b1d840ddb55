/** Plays one scene as process 1 of a sandbox, and writes result.json beside the logs. main.ts starts it. */
import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { figuresOf, violationsOf } from './checker.ts'
import type { Figures } from './checker.ts'
import { deploy, readTables } from './deployment.ts'
import type { Deployment } from './deployment.ts'
import { enterSandbox } from './sandbox.ts'
import { scenes } from './scenes.ts'
import type { Cast, Measures, Scene } from './scenes.ts'
import { nextBeat, note } from './time.ts'
import type { Tools } from './tools.ts'
import { kindOf, topicsOf, usual } from './workloads.ts'

export interface Order {
  readonly scene: string
  readonly checkout: string
  readonly values: readonly string[]
  readonly tools: Tools
  readonly logs: string
}

export interface Result {
  /** Whether the cluster was packed or spread as the scene asks. On a very busy machine a packed leader is saturated, and spreads. */
  readonly isAsPlanned: boolean
  /** By the kind of client. It is empty if the scene could not be played to its end. */
  readonly figures: Readonly<Record<string, Figures>>
  readonly measures: Measures
  /** The different errors of the clients. */
  readonly errors: readonly string[]
  readonly alerts: readonly string[]
  readonly violations: readonly string[]
}

const START_SECONDS = 180
/** A client is stuck if it has not gone on this long after the end of the fault. */
const STUCK_SECONDS = 65

async function prepare({ brokers, applications }: Deployment, scene: Scene): Promise<Cast & Pick<Result, 'isAsPlanned'>> {
  const first = scene.usual ?? usual
  const clients = [...first, ...(scene.clients ?? [])]
  const topics = topicsOf(clients)
  await brokers.createTopics(topics)
  note('the clients start')
  // All clients at once could saturate a packed leader that has just started. The last round begins without the backlog of the start.
  for (const some of [first, ...Map.groupBy(scene.clients ?? [], ({ library }) => library).values(), []]) {
    await applications.start(some)
    assert.deepEqual(await applications.catchUp(START_SECONDS), [], 'clients are behind before the fault')
  }

  const isAsPlanned = (await brokers.leadersOf(topics)).length === (scene.isPacked === true ? 1 : brokers.pods.length)
  const loads = []
  for (const pod of brokers.pods) {
    const names = ['cluster_bundles_led', 'cluster_coordinator_slots', 'front_connections']
    const [bundles, slots, connections] = await Promise.all(names.map(name => pod.metric(`bayou_${name}`)))
    note(`${pod.host.name} has ${bundles} bundles, ${slots} slots of coordinators and ${connections} connections of kafkajs`)
    loads.push({ pod, bundles: bundles!, slots: slots!, connections: connections! })
  }
  const [leader, ...others] = loads.sort((a, b) => b.bundles - a.bundles || b.slots - a.slots)
  return { isAsPlanned, leader: leader!.pod, other: others.sort((a, b) => b.connections - a.connections)[0]!.pod }
}

async function play(deployment: Deployment, scene: Scene): Promise<Result> {
  const { brokers, applications, prometheus } = deployment
  const { history } = applications
  const cast = await prepare(deployment, scene)
  await nextBeat()
  const fromMs = Date.now()
  note(`the fault begins at ${fromMs}; the leader is ${cast.leader.host.name}`)
  const measures = (await scene.play(deployment, cast)) ?? {}
  note('the fault is over')
  await brokers.whole()
  const stuck = await applications.catchUp(STUCK_SECONDS)
  const toMs = Date.now()
  await applications.stop()
  const stored = await readTables(deployment)
  note(`delta-rs has found ${stored.length} records`)
  await prometheus.working()

  const figures = figuresOf({ history, stored, stuck, fromMs, toMs })
  const errors = history.errors
    .filter(({ ms }) => ms >= fromMs)
    .map(({ client, text }) => `${kindOf(client)}: ${text.replaceAll(/\d+/g, 'N')}`)
  const violations = [...violationsOf(figures, scene.unordered), ...applications.failures, ...brokers.pods.flatMap(pod => pod.failures)]
  return {
    isAsPlanned: cast.isAsPlanned,
    figures,
    measures,
    errors: [...new Set(errors)],
    alerts: await prometheus.alertsSince(fromMs),
    violations,
  }
}

const { checkout, tools, logs, values, scene: name } = JSON.parse(process.argv[2]!) as Order
const scene = scenes.find(one => one.name === name)!
const deployment = await deploy(enterSandbox(logs), tools, checkout, [...(scene.values ?? []), ...values])
writeFileSync(join(logs, 'result.json'), JSON.stringify(await play(deployment, scene), null, 2))
process.exit(0)
