/** Provokes the four causes of lag with kafkajs, and cures each by the text of its alert (docs/MONITORING.md, "Causes of lag"). */
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { text as textOf } from 'node:stream/consumers'
import kafkajs from 'kafkajs'
import type { Consumer, ConsumerRunConfig, Kafka, Producer } from 'kafkajs'
import { until } from '../failover/until.ts'
import type { Deployment } from './deployment.ts'
import { endOf } from './processes.ts'
import type { Scene } from './scenes.ts'
import { note } from './time.ts'
import { EVENTS, group, numbered, producers } from './workloads.ts'

const POISON = 'poison'
/** A commit takes this long, as on a slow store. */
const WRITE_INTERVAL_MS = 250
/** With a write for each record, this outlasts the waits for the alert and for the cure together. */
const BACKLOG = 2000

/** Returns the first group of the match, or all of it. */
function found(text: string, pattern: RegExp): string {
  const match = pattern.exec(text) ?? assert.fail(`${pattern} is not in: ${text}`)
  return match[1] ?? match[0]
}

function kafkaOf({ brokers }: Deployment, clientId: string): Kafka {
  // The scene is not about timeouts, and the default of a second is too short on a busy machine.
  return new kafkajs.Kafka({ clientId, brokers: brokers.pods.map(pod => pod.addressOf('kafka')), connectionTimeout: 30_000 })
}

/** A group with one consumer, which reads the topic of the same name. */
class Story {
  readonly read = new Set<string>()
  readonly deployment: Deployment
  readonly name: string
  readonly #producer: Producer
  #consumer: Consumer | null = null

  constructor(deployment: Deployment, producer: Producer, name: string) {
    this.deployment = deployment
    this.#producer = producer
    this.name = name
  }

  async send(partition: number, ...values: string[]): Promise<void> {
    await this.#producer.send({ topic: this.name, messages: values.map(value => ({ partition, value })) })
  }

  async start(options: ConsumerRunConfig = {}): Promise<void> {
    this.#consumer = kafkaOf(this.deployment, `${this.name}-app`).consumer({ groupId: this.name })
    await this.#consumer.subscribe({ topic: this.name, fromBeginning: true })
    await this.#consumer.run({
      ...options,
      eachMessage: async payload => {
        const value = String(payload.message.value)
        if (value !== POISON) return void this.read.add(value)
        payload.pause()
        throw new Error('this record cannot be processed')
      },
    })
  }

  async stop(): Promise<void> {
    await this.#consumer?.disconnect()
  }

  reads(value: string): Promise<void> {
    return until(`${this.name} reads ${value}`, () => this.read.has(value))
  }

  /** Runs a command as `kubectl exec` would, and returns its output. */
  async run(line: string): Promise<string> {
    const pod = this.deployment.brokers.pods[0]!
    const filled = line.replace(/^bayou /, 'node dist/src/main.js ').replace('GROUP', this.name)
    const command = pod.exec(filled.split(' '), { isPiped: true })
    const output = await textOf(command.stdout!)
    note(`$ ${line}\n${output}`)
    assert.equal(await endOf(command), 0, `${line}: see ${pod.host.logFile}`)
    return output
  }

  /** Resolves when Prometheus has neither a cause, a lag nor an alert for the group, although it scrapes all brokers. */
  async cured(): Promise<void> {
    const series = `{__name__=~"ALERTS|bayou_group_lag_(cause|seconds|unmeasured_partitions)", group="${this.name}"} > 0 or up == 0`
    await until(`${this.name} is cured`, async () => (await this.deployment.prometheus.query(series)).length === 0)
    note(`${this.name} is cured`)
  }
}

interface Cause {
  readonly alert: string
  provoke(story: Story): Promise<void>
  /** `text` is the description of the alert. */
  cure(story: Story, text: string): Promise<void>
}

const noMember: Omit<Cause, 'cure'> = {
  alert: 'BayouGroupHasNoMember',
  async provoke(story) {
    await story.send(0, 'first')
    await story.start()
    await story.reads('first')
    await story.stop()
    await story.send(0, 'last')
  },
}

/** By the name of the group. The scene is also played on the last release, so each pattern must match its texts too. */
const causes: Readonly<Record<string, Cause>> = {
  stopped: {
    ...noMember,
    async cure(story, text) {
      assert.match(text, /Start its consumers/)
      await story.start()
      await story.reads('last')
    },
  },
  retired: { ...noMember, cure: async (story, text) => void (await story.run(found(text, /bayou groups delete GROUP/))) },
  poisoned: {
    alert: 'BayouGroupStuck',
    async provoke(story) {
      await story.send(1, 'first', POISON, 'last')
      await story.start()
    },
    async cure(story, text) {
      await story.send(0, 'elsewhere')
      await story.reads('elsewhere')
      const described = await story.run(found(text, /bayou groups describe GROUP/))
      assert.match(described, /^poisoned +1 .* poisoned-app$/m)
      await story.stop()
      await story.run(found(described, /stop the consumers and run (bayou .*)\.$/m))
      await story.start()
      await story.reads('last')
    },
  },
  blocked: {
    alert: 'BayouGroupWaitsForTransaction',
    async provoke(story) {
      const producer = kafkaOf(story.deployment, 'payments').producer({ transactionalId: 'payments', transactionTimeout: 900_000 })
      await producer.connect()
      for (const partition of [0, 1]) await story.send(partition, 'first')
      const transaction = await producer.transaction()
      // No record follows in partition 1, so kafkajs will never commit beyond the aborted one.
      await transaction.send({ topic: story.name, messages: [0, 1].map(partition => ({ partition, value: 'uncommitted' })) })
      await producer.disconnect()
      await story.send(0, 'last')
      await story.start()
    },
    async cure(story, text) {
      const listed = await story.run(found(text, /bayou transactions list/))
      const id = found(listed, new RegExp(`^(\\S+) .* ${found(text, /(\w+)\. Find the transaction/)}$`, 'm'))
      assert.deepEqual([...story.read], ['first'])
      await story.run(`${found(text, /bayou transactions abort/)} ${id}`)
      await story.reads('last')
      assert.deepEqual([...story.read], ['first', 'last'])
    },
  },
  committing: {
    alert: 'BayouGroupWaitsForCommits',
    async provoke(story) {
      await story.send(0, ...numbered('record', BACKLOG), 'last')
      await story.start({ autoCommitThreshold: 1 })
    },
    async cure(story, text) {
      const { tools, brokers } = story.deployment
      assert.match(
        await story.run(found(text, /bayou groups describe GROUP/)),
        /waiting for offset commits[^]*In kafkajs, commit once .*batch/,
      )
      // An admin client sends the same request as kafka-configs.sh, and needs no JVM.
      const args = [brokers.bootstrap, found(text, /--group (\w+)/), found(text, /--add-config (\S+=\w+)/)]
      await story.run([tools.python, join(import.meta.dirname, 'clients/set_group_config.py'), ...args].join(' '))
      note(`${story.name} has read ${story.read.size} records before its cure`)
      await story.reads('last')
    },
  },
}

export const lagScene: Scene = {
  name: 'lag-causes',
  about: 'groups lag for each of the four causes, and are cured as their alerts say',
  // With an interval, the cluster would pack, and no coordinator would have to ask another leader.
  values: [`config.lane\\.interval\\.ms=${WRITE_INTERVAL_MS}`, 'config.auto\\.leader\\.rebalance\\.enable=false'],
  usual: [...producers(1, 'librdkafka', 'plain', EVENTS), ...group(1, 'librdkafka', EVENTS)],
  targets: [],
  async play(deployment) {
    const { brokers, prometheus } = deployment
    await brokers.createTopics(Object.keys(causes))
    const producer = kafkaOf(deployment, 'shop').producer()
    await producer.connect()
    const stories = Object.entries(causes).map(async ([name, cause]) => {
      const story = new Story(deployment, producer, name)
      await cause.provoke(story)
      const text = await prometheus.firing(cause.alert, name)
      assert.ok(text.includes(name), text)
      await cause.cure(story, text)
      await story.cured()
      await story.stop()
    })
    await Promise.all(stories)
    const fired = await prometheus.query('count_over_time(ALERTS{alertstate="firing", group!=""}[1h])')
    assert.deepEqual(
      new Set(fired.map(({ metric }) => `${metric['group']}: ${metric['alertname']}`)),
      new Set(Object.entries(causes).map(([name, { alert }]) => `${name}: ${alert}`)),
    )
  },
}
