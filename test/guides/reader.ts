/**
 * Follows pages as their reader would: in a fresh folder that looks like a checkout, with the real programs. Blocks run as they stand,
 * except that hosts, ports, buckets and folders are those of the test, and `NAME=…` has a value.
 */
import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { randomInt } from 'node:crypto'
import { once } from 'node:events'
import { mkdtempSync, symlinkSync, writeFileSync } from 'node:fs'
import { basename, join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { freePort } from '../../scripts/minio.ts'
import { root } from '../support/source-scan.ts'
import { blockOf, inlineOf, placeOf } from './pages.ts'

export interface Options {
  /** The output must match. */
  readonly prints?: RegExp
  /** Repeats the block until its output matches: tables and clusters follow a little later. */
  readonly soon?: RegExp
  readonly input?: string
  /** The start of a program of which the block is a part. */
  readonly before?: string
  /** The end of that program. */
  readonly after?: string
  /** Replaces an example value that a test cannot wait for. */
  readonly replace?: readonly [string, string]
  /** The broker of this block joins those that run. Otherwise they are stopped first. */
  readonly joins?: boolean
  /** For a program that runs until Ctrl-C: it is stopped when its output matches. */
  readonly until?: RegExp
}

interface Program {
  readonly ended: Promise<unknown>
  output(): string
  signal(name: NodeJS.Signals): void
}

const documentedPorts = [9092, 9093, 9094, 9095, 9644, 9645, 9646, 9647, 9000, 9090, 9443, 7070]
const startsBroker = /^(?:\w+=\S+ )*(?:npm start|bayou serve)\b/m
/** Ends a script: the lines after these commands are for another terminal. */
const keepsRunning = new RegExp(`${startsBroker.source}|^kafka-console-|^bayou .* --watch$`, 'm')
const waitMsMax = 180_000

export class Reader {
  /** The places of the blocks that were used. */
  readonly used = new Set<string>()
  readonly env: Record<string, string | undefined>
  readonly folder: string
  #page: string
  readonly #firstPort: number
  readonly #programs = new Set<Program>()
  #brokers: Program[] = []

  static async open(page: string, work: string, env: Readonly<Record<string, string | undefined>>): Promise<Reader> {
    return new Reader(page, mkdtempSync(join(work, 'page-')), await freePortRange(documentedPorts.length), env)
  }

  private constructor(page: string, folder: string, firstPort: number, env: Readonly<Record<string, string | undefined>>) {
    this.#page = page
    this.#firstPort = firstPort
    this.folder = folder
    for (const name of ['package.json', 'node_modules', 'bin', 'scripts', 'helm']) symlinkSync(join(root, name), join(folder, name))
    // The defaults, which the commands do not name.
    const [kafka, http] = [this.local('127.0.0.1:9092'), this.local('127.0.0.1:9644')]
    this.env = {
      ...env,
      HOME: folder,
      BAYOU_FALLBACK_LISTEN: kafka,
      BAYOU_FALLBACK_HTTP: http,
      BAYOU_BROKER: kafka,
      BAYOU_URL: `http://${http}`,
    }
  }

  /** Goes on with another page, in the same folder and with the brokers that run. */
  turnTo(page: string): void {
    this.#page = page
  }

  /** Replaces what the pages name with what belongs to this test. `s3://bayou/data` stays: it is on a server that the page starts. */
  local(text: string): string {
    const port = (documented: string): number => {
      assert.ok(documentedPorts.includes(Number(documented)), `port ${documented} has no replacement`)
      return this.#firstPort + documentedPorts.indexOf(Number(documented))
    }
    return text
      .replaceAll(/\b(?:localhost|[\w-]+(?:\.[\w-]+)+):(\d{4,5})\b/g, (_, documented: string) => `127.0.0.1:${port(documented)}`)
      .replaceAll(/s3:\/\/(?!bayou\/data\b)([\w-]+)/g, `s3://bayou/${basename(this.folder)}/$1`)
      .replaceAll('/etc/bayou-tls', this.folder)
      .replace(/^npm run minio --(?= )/m, () => `npm run minio -- --port ${port('9000')} --dir s3`)
      .replaceAll(/(\w+)=…/g, (_, name: string) => `${name}=${this.env[name] ?? 'secret'}`)
  }

  /** Returns the block that contains `part` unchanged. The caller has to use it. */
  text(part: string): string {
    const block = blockOf(this.#page, part)
    this.used.add(placeOf(block))
    return block.text
  }

  /** Saves blocks as one file. */
  save(name: string, ...parts: readonly string[]): void {
    this.write(name, this.local(parts.map(part => this.text(part)).join('')))
  }

  write(name: string, content: string): void {
    writeFileSync(join(this.folder, name), content)
  }

  /** Runs the block that contains `part`, and returns its output. */
  block(part: string, options: Options = {}): Promise<string> {
    const text = this.text(part)
    return this.run(blockOf(this.#page, part).language, options.replace ? text.replace(...options.replace) : text, options)
  }

  /** Runs a command from the prose. */
  inline(start: string, options: Options = {}): Promise<string> {
    return this.run('sh', inlineOf(this.#page, start), options)
  }

  /** Runs commands that the page takes for granted, or that check a result. They name the documented addresses too. */
  sh(commands: string, options: Options = {}): Promise<string> {
    return this.run('sh', commands, options)
  }

  async run(language: string, text: string, options: Options = {}): Promise<string> {
    const code = this.local([options.before, text, options.after].filter(piece => piece !== undefined).join('\n'))
    if (language === 'sh') return await this.verbatim(code, options)
    const runner = { js: 'node', python: 'python', sql: `python '${join(import.meta.dirname, 'run_sql.py')}'` }[language]
    assert.ok(runner !== undefined, `no program runs blocks in "${language}"`)
    this.write(`block.${language}`, code)
    return await this.verbatim(`${runner} block.${language}`, options)
  }

  /** Runs commands without replacements: only for those that connect to none of the addresses that they name. */
  async verbatim(commands: string, options: Options = {}): Promise<string> {
    const deadline = performance.now() + waitMsMax
    for (; ; await sleep(500)) {
      try {
        let output = ''
        for (const script of scriptsOf(commands)) output += await this.#script(script, options)
        assert.match(output, options.prints ?? options.soon ?? /^/, `${this.#page}: unexpected output of\n${commands}\n${output}`)
        return output
      } catch (error) {
        if (options.soon === undefined || performance.now() > deadline) throw error
      }
    }
  }

  /** Starts commands that run in a terminal of their own. Returns a function that ends them, and returns their output. */
  beside(commands: string): () => Promise<string> {
    const program = this.#start(this.local(commands), '')
    return () => interrupt(program).then(() => program.output())
  }

  async stopBrokers(): Promise<void> {
    await Promise.all(this.#brokers.splice(0).map(interrupt))
  }

  async close(): Promise<void> {
    for (const program of this.#programs) program.signal('SIGKILL')
    await Promise.all([...this.#programs].map(program => program.ended))
  }

  async #script(script: string, options: Options): Promise<string> {
    const isBroker = startsBroker.test(script)
    if (isBroker && options.joins !== true) await this.stopBrokers()
    const program = this.#start(script, options.input ?? '')
    const failure = (what: string): string => `${this.#page}: ${what}\n${script}\n${program.output().slice(-4000)}`
    const waitFor = async (isThere: (output: string) => boolean): Promise<void> => {
      for (const deadline = performance.now() + waitMsMax; !isThere(program.output()); await sleep(25)) {
        assert.ok(this.#programs.has(program), failure('ended too early'))
        assert.ok(performance.now() < deadline, failure('takes too long'))
      }
    }
    if (isBroker) {
      const count = Number(/--processes (\d+)/.exec(script)?.[1] ?? 1)
      await waitFor(output => output.split('"msg":"ready"').length > count)
      this.#brokers.push(program)
    } else if (options.until !== undefined && (keepsRunning.test(script) || script.startsWith('npx node '))) {
      await waitFor(output => options.until!.test(output))
      await interrupt(program)
    } else {
      await waitFor(() => !this.#programs.has(program))
      assert.equal(await program.ended, 0, failure('failed'))
    }
    return program.output()
  }

  #start(script: string, input: string): Program {
    // A process group of its own, like a job of a terminal.
    const child = spawn('bash', ['--norc', '-euo', 'pipefail', '-c', script], { cwd: this.folder, env: this.env, detached: true })
    let output = ''
    for (const stream of [child.stdout, child.stderr]) stream.setEncoding('utf8').on('data', chunk => (output += chunk))
    // A command need not read its input.
    child.stdin.on('error', () => undefined).end(input)
    const signal = (name: NodeJS.Signals): void => {
      try {
        if (this.#programs.has(program)) process.kill(-child.pid!, name)
      } catch (error) {
        if ((error as NodeJS.ErrnoException).code !== 'ESRCH') throw error
      }
    }
    const endWithUs = (): void => signal('SIGKILL')
    process.once('exit', endWithUs)
    const ended = once(child, 'close').then(([code]) => {
      process.removeListener('exit', endWithUs)
      this.#programs.delete(program)
      return code as unknown
    })
    const program = { ended, signal, output: () => output }
    this.#programs.add(program)
    return program
  }
}

function interrupt(program: Program): Promise<unknown> {
  program.signal('SIGINT')
  return program.ended
}

function scriptsOf(commands: string): string[] {
  const scripts = ['']
  for (const command of commands.split(/(?<!\\)\n/)) {
    scripts.push(`${scripts.pop()}${command}\n`)
    if (keepsRunning.test(command)) scripts.push('')
  }
  return scripts.filter(script => script.trim() !== '')
}

/** Below the ports that the system assigns, so that no connection takes one between two starts of a broker. */
let nextPort = randomInt(12_000, 28_000)

/** Returns the first of `count` consecutive free ports, which `--processes` needs. */
async function freePortRange(count: number): Promise<number> {
  for (;;) {
    const first = (nextPort += count)
    const tried = await Promise.allSettled(Array.from({ length: count }, (_, index) => freePort(first + index)))
    if (tried.every(({ status }) => status === 'fulfilled')) return first
  }
}
