/** A machine whose line to the store, whose network to other brokers and whose reader of the log can fail. */
import { execFileSync, spawn } from 'node:child_process'
import { closeSync, constants, openSync, rmSync, writeSync } from 'node:fs'
import { Socket, connect, createServer } from 'node:net'
import { join } from 'node:path'
import { freePort } from '../../scripts/minio.ts'
import type { Machine, Spawned } from '../together/real-world.ts'
import { StoreLine } from './store-line.ts'

/** The first byte of a TLS handshake. Only brokers use TLS here. */
const TLS_HANDSHAKE = 0x16

export class ChaosMachine implements Machine {
  readonly kafkaPort: number
  readonly httpPort: number
  readonly line: StoreLine
  /** The broker listens here, behind the advertised port. */
  readonly #innerPort: number
  readonly #endpoint: string
  readonly #pipe: string
  /** Both directions of the connections that other brokers have opened. */
  readonly #ofPeers = new Set<Socket>()
  #isCutOff = false
  #log: Socket | null = null

  static async create(folder: string, random: () => number): Promise<ChaosMachine> {
    const line = new StoreLine(process.env['AWS_ENDPOINT_URL']!, random)
    return new ChaosMachine([await freePort(), await freePort(), await freePort()], line, await line.listen(), folder)
  }

  private constructor(ports: readonly [number, number, number], line: StoreLine, endpoint: string, folder: string) {
    ;[this.kafkaPort, this.httpPort, this.#innerPort] = ports
    this.line = line
    this.#endpoint = endpoint
    this.#pipe = join(folder, `log-${this.kafkaPort}.pipe`)
  }

  /** The advertised port is open only while the process runs, since other brokers take a refused connection for a crash. */
  spawn(args: readonly string[]): Spawned {
    rmSync(this.#pipe, { force: true })
    execFileSync('mkfifo', [this.#pipe])
    const fd = openSync(this.#pipe, constants.O_RDONLY | constants.O_NONBLOCK)
    const stdout = openSync(this.#pipe, 'w')
    const addresses = ['--listen', `127.0.0.1:${this.#innerPort}`, '--advertise', `127.0.0.1:${this.kafkaPort}`]
    const env = { ...process.env, AWS_ENDPOINT_URL: this.#endpoint }
    const child = spawn(process.execPath, [...args, ...addresses], { env, stdio: ['ignore', stdout, 'pipe'] })
    closeSync(stdout)
    const gate = createServer({ noDelay: true }, near => this.#admit(near)).listen(this.kafkaPort, '127.0.0.1')
    child.once('exit', () => gate.close())
    this.#log = new Socket({ fd, writable: false })
    return { child, outputs: [this.#log, child.stderr!] }
  }

  dropConnections(): void {
    this.line.dropConnections()
  }

  /** Holds back all bytes of the connections from other brokers, as a firewall that drops packets does. Clients still pass. */
  cutOff(isCutOff: boolean): void {
    this.#isCutOff = isCutOff
    for (const socket of this.#ofPeers) socket[isCutOff ? 'pause' : 'resume']()
  }

  /** Stops reading the log, and fills its pipe with empty lines. Returns the function that reads on. */
  clogLog(): () => void {
    const log = this.#log!.pause()
    const fd = openSync(this.#pipe, constants.O_RDWR | constants.O_NONBLOCK)
    const lines = Buffer.alloc(4096, '\n')
    const fill = (): void => {
      try {
        for (;;) writeSync(fd, lines)
      } catch (error) {
        if ((error as NodeJS.ErrnoException).code !== 'EAGAIN') throw error
      }
    }
    // A paused stream still reads until its own buffer is full.
    const timer = setInterval(fill, 500)
    return () => {
      clearInterval(timer)
      closeSync(fd)
      log.resume()
    }
  }

  #admit(near: Socket): void {
    near.on('error', () => near.destroy())
    near.once('data', (first: Buffer) => {
      const far = connect({ host: '127.0.0.1', port: this.#innerPort, noDelay: true }).on('error', () => far.destroy())
      near.pause().unshift(first)
      for (const [from, to] of [[near, far] as const, [far, near] as const]) {
        from.on('data', chunk => to.write(chunk))
        from.on('close', () => {
          this.#ofPeers.delete(from)
          to.destroySoon()
        })
        if (first[0] === TLS_HANDSHAKE) this.#ofPeers.add(from)
        from[this.#isCutOff && this.#ofPeers.has(from) ? 'pause' : 'resume']()
      }
    })
  }
}
