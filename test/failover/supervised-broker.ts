/** A broker with a fixed node id and port. If its process ends by itself, another one is started, as a supervisor would do. */
import { spawn } from 'node:child_process'
import type { ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { appendFileSync } from 'node:fs'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { exitCodes } from '../../src/cli/exit-codes.ts'
import type { StoreLink } from './store-link.ts'

const program = join(import.meta.dirname, '../../bin/bayou.js')

export interface SupervisedBrokerConfig {
  readonly id: number
  readonly address: string
  readonly link: StoreLink
  readonly args: readonly string[]
  readonly env: Readonly<Record<string, string>>
  readonly logFile: string
}

export class SupervisedBroker {
  readonly id: number
  readonly address: string
  readonly link: StoreLink
  /** Exit codes and log lines that no fault excuses. */
  readonly problems: string[] = []
  /** How many of its processes have ended because the others had fenced them. */
  fenced = 0
  isReady = false
  readonly #config: SupervisedBrokerConfig
  #process: ChildProcess | null = null

  constructor(config: SupervisedBrokerConfig) {
    this.#config = config
    this.id = config.id
    this.address = config.address
    this.link = config.link
  }

  start(): void {
    const { args, env, logFile } = this.#config
    const own = ['--node-id', String(this.id), '--listen', this.address, '--http', '127.0.0.1:0', '--log-format', 'json']
    const child = (this.#process = spawn(process.execPath, [program, 'serve', ...own, ...args], {
      env: { ...process.env, ...env },
      stdio: ['ignore', 'pipe', 'inherit'],
    }))
    const endWithUs = (): void => void child.kill('SIGKILL')
    process.once('exit', endWithUs)
    createInterface({ input: child.stdout }).on('line', line => {
      appendFileSync(logFile, `${line}\n`)
      const { msg } = JSON.parse(line) as { msg: string }
      if (msg === 'ready') this.isReady = true
      if (msg.startsWith('a bug')) this.problems.push(line)
    })
    child.once('close', code => {
      process.removeListener('exit', endWithUs)
      this.isReady = false
      if (code === exitCodes.silent) this.fenced++
      else if (this.#process === child || (code ?? 0) !== 0) this.problems.push(`exited with ${code}`)
      if (this.#process === child) this.start()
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
