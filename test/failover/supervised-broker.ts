/** A broker with a fixed node id and port. If its process ends by itself, another one is started as soon as it can reach the store. */
import { spawn } from 'node:child_process'
import type { ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { appendFileSync } from 'node:fs'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import type { StoreLink } from './store-link.ts'

/** Up to 0.4.0, a broker that was fenced exits with this code. */
export const FENCED_EXIT_OF_OLD_RELEASES = 4

export interface SupervisedBrokerConfig {
  readonly id: number
  readonly address: string
  /** Null for Apache Kafka. */
  readonly link: StoreLink | null
  readonly command: readonly string[]
  /** For its first process, if that is of another release. */
  readonly firstCommand?: readonly string[] | undefined
  readonly env: Readonly<Record<string, string>>
  /** For its log. */
  readonly folder: string
  /** Part of the log line which says that it serves. */
  readonly readyText: string
  /** The exit code after SIGTERM. */
  readonly stopCode: number
}

export class SupervisedBroker {
  readonly id: number
  readonly address: string
  readonly link: StoreLink | null
  /** Exit codes and log lines that no fault excuses. */
  readonly problems: string[] = []
  /** The name of a topic for each time that it has split or joined it. */
  readonly resharded: string[] = []
  /** How often it has noticed that the others had fenced it. */
  fenced = 0
  isReady = false
  /** Whether one of its processes has reported that it is saturated. */
  wasSaturated = false
  readonly #config: SupervisedBrokerConfig
  #process: ChildProcess | null = null
  #starts = 0

  constructor(config: SupervisedBrokerConfig) {
    this.#config = config
    this.id = config.id
    this.address = config.address
    this.link = config.link
  }

  start(): void {
    const { env, folder, readyText, stopCode } = this.#config
    const command = (this.#starts++ === 0 && this.#config.firstCommand) || this.#config.command
    const child = (this.#process = spawn(command[0]!, command.slice(1), {
      env: { ...process.env, ...env },
      stdio: ['ignore', 'pipe', 'inherit'],
    }))
    const endWithUs = (): void => void child.kill('SIGKILL')
    process.once('exit', endWithUs)
    createInterface({ input: child.stdout }).on('line', line => {
      appendFileSync(join(folder, `broker-${this.id}.log`), `${line}\n`)
      if (line.includes(readyText)) this.isReady = true
      if (line.includes('"msg":"fenced: ')) this.isReady = false
      if (line.includes('joins the cluster again')) this.fenced++
      if (line.includes('"msg":"this broker is saturated')) this.wasSaturated = true
      if (/"msg":"(split|joined shards of) a topic"/.test(line)) this.resharded.push((JSON.parse(line) as { topic: string }).topic)
      if (line.includes('"msg":"a bug')) this.problems.push(line)
    })
    child.once('close', code => {
      process.removeListener('exit', endWithUs)
      this.isReady = false
      if (code === FENCED_EXIT_OF_OLD_RELEASES && command !== this.#config.command) this.fenced++
      else if (this.#process === child || (code ?? stopCode) !== stopCode) this.problems.push(`exited with ${code}`)
      if (this.#process === child) void Promise.resolve(this.link?.whenWorking()).then(() => this.start())
    })
  }

  /** Ends the process. No other one is started. */
  async end(signal: 'SIGTERM' | 'SIGKILL'): Promise<void> {
    const child = this.#process!
    this.#process = null
    child.kill(signal)
    await once(child, 'close')
  }

  signal(signal: 'SIGSTOP' | 'SIGCONT'): void {
    this.#process!.kill(signal)
  }
}
