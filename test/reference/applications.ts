/** Runs clients on a host for each library, and collects their history. */
import type { ChildProcess } from 'node:child_process'
import { appendFileSync } from 'node:fs'
import { createInterface } from 'node:readline'
import { History } from './history.ts'
import type { Network } from './network.ts'
import { endOf, kill } from './processes.ts'
import { holdsWithin, note } from './time.ts'
import type { Tools } from './tools.ts'
import type { Client } from './workloads.ts'

export class Applications {
  readonly history = new History()
  /** Programs that have crashed. */
  readonly failures: string[] = []
  readonly #network: Network
  readonly #tools: Tools
  readonly #bootstrap: string
  readonly #programs: ChildProcess[] = []

  constructor(network: Network, tools: Tools, bootstrap: string) {
    this.#network = network
    this.#tools = tools
    this.#bootstrap = bootstrap
  }

  /** Their topics must exist. */
  async start(clients: readonly Client[]): Promise<void> {
    this.history.expect(clients)
    for (const [library, some] of Map.groupBy(clients, client => client.library)) {
      const host = await this.#network.addHost(`${library}-${this.#programs.length}`)
      const args = some.map(one => [one.role, one.name, one.topics.join(), one.group, one.recordsPerSecond, one.recordBytes].join(':'))
      const program = host.run([...this.#tools.clients[library], this.#bootstrap, ...args], { isPiped: true })
      this.#programs.push(program)
      program.stdout!.on('data', (chunk: Buffer) => appendFileSync(host.logFile.replace(/log$/, 'history'), chunk))
      createInterface({ input: program.stdout! }).on('line', line => this.history.add(line))
      void endOf(program).then(end => program.killed || this.failures.push(`the program on ${host.name} ended with ${end}`))
    }
  }

  /** Waits until new records of all producers have reached their groups. Returns the clients that have not got there in time. */
  async catchUp(seconds: number): Promise<Client[]> {
    const sinceMs = Date.now()
    await holdsWithin(seconds, () => this.history.behind(sinceMs).length === 0 || this.failures.length > 0)
    const behind = this.history.behind(sinceMs)
    note(behind.length === 0 ? 'all clients go on' : `behind after ${seconds} s: ${behind.map(({ name }) => name).join(', ')}`)
    return behind
  }

  /** Slows the bulk producers to a record a second for each topic, so that a slow machine can work off their backlog. */
  calm(): void {
    for (const program of this.#programs) program.stdin!.end()
  }

  /** The ids of the records that Bayou has acknowledged. */
  get acknowledged(): string[] {
    return [...this.history.streams].flatMap(([name, { acked }]) => Array.from(acked.keys(), number => `${name}/${number}`))
  }

  async stop(): Promise<void> {
    for (const program of this.#programs) program.stdout!.destroy()
    await Promise.all(this.#programs.map(program => kill(program)))
  }
}
