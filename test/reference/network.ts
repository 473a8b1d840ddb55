/**
 * Hosts in network namespaces, and the faults between them. The sandbox is their router, and has no route to the outside. It drops packets
 * on their way, so a sender gets no error from its own kernel. The sandbox itself always reaches every host.
 */
import { execFileSync, spawn } from 'node:child_process'
import type { ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { appendFileSync, closeSync, mkdirSync, openSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Sandbox } from './sandbox.ts'

/** Ends a fault. */
export type Heal = () => void

interface RunOptions {
  readonly env?: NodeJS.ProcessEnv
  /** Standard input and output are pipes. Otherwise the output goes to the log of the host, as errors always do. */
  readonly isPiped?: boolean
}

const ROUTER = '10.68.0.1'
const sh = (script: string): void => void execFileSync('sh', ['-ec', script])
const nft = (input: string): void => void execFileSync('nft', [input])
const setOf = (hosts: readonly Host[]): string => `{ ${hosts.map(({ ip }) => ip).join(', ')} }`

export class Host {
  readonly name: string
  readonly ip: string
  /** Its home and temporary folder. */
  readonly folder: string
  readonly logFile: string
  readonly #enter: readonly string[]

  /** The process `pid` keeps the namespaces. */
  constructor({ logs, scratch }: Sandbox, name: string, ip: string, pid: number) {
    this.name = name
    this.ip = ip
    this.folder = join(scratch, name)
    this.logFile = join(logs, `${name}.log`)
    this.#enter = ['--net', '--uts', `--target=${pid}`]
    mkdirSync(this.folder)
  }

  run(command: readonly string[], { env, isPiped = false }: RunOptions = {}): ChildProcess {
    const log = openSync(this.logFile, 'a')
    const child = spawn('nsenter', [...this.#enter, ...command], {
      cwd: this.folder,
      // Linux compares priorities within a session. In a shared one, other hosts would starve the low-priority threads of a broker.
      detached: true,
      env: { ...process.env, BAYOU_TEST_HELM: undefined, HOME: this.folder, TMPDIR: this.folder, ...env },
      stdio: isPiped ? ['pipe', 'pipe', log] : ['ignore', log, log],
    })
    closeSync(log)
    return child
  }

  sh(script: string): string {
    return execFileSync('nsenter', [...this.#enter, 'sh', '-ec', script], { encoding: 'utf8' })
  }

  /** Limits all that the host sends. */
  limitUplink(bytesPerSecond: number): Heal {
    this.sh(`tc qdisc add dev eth0 root tbf rate ${bytesPerSecond}bps burst 64k latency 100ms`)
    return () => void this.sh('tc qdisc delete dev eth0 root')
  }
}

export class Network {
  readonly #sandbox: Sandbox
  readonly #hosts: Host[] = []
  #lastId = 1

  constructor(sandbox: Sandbox) {
    this.#sandbox = sandbox
    sh(`ip link set lo up; ip address add ${ROUTER}/32 dev lo; echo 1 >/proc/sys/net/ipv4/ip_forward`)
    const files = { hosts: '127.0.0.1 localhost', 'host.conf': 'multi on', 'resolv.conf': '', 'nsswitch.conf': 'hosts: files' }
    for (const [name, text] of Object.entries(files)) {
      // It may be a link to a file outside of the sandbox's /etc.
      rmSync(join('/etc', name), { force: true })
      writeFileSync(join('/etc', name), `${text}\n`)
    }
  }

  /** Several hosts can share an alias. */
  async addHost(name: string, ...aliases: string[]): Promise<Host> {
    const id = ++this.#lastId
    const ip = `10.68.0.${id}`
    this.#publish(ip, [name, ...aliases])
    const keeper = spawn('unshare', ['--net', '--uts', 'sh', '-ec', `hostname ${name}; echo; exec sleep infinity`])
    await once(keeper.stdout, 'data')
    const host = new Host(this.#sandbox, name, ip, keeper.pid!)
    sh(`ip link add host${id} up type veth peer name eth0 netns ${keeper.pid}; ip route add ${ip} dev host${id}`)
    host.sh(`ip link set lo up; ip link set eth0 up; ip address add ${ip}/32 dev eth0`)
    host.sh(`ip route add 10.68.0.0/16 via ${ROUTER} dev eth0 onlink`)
    this.#hosts.push(host)
    return host
  }

  /**
   * Adds a virtual address, and returns the function that sets its endpoints. As with kube-proxy, each new connection goes to a random
   * endpoint and stays there, and is refused if there is none.
   */
  addService(names: readonly string[]): (endpoints: readonly Host[]) => void {
    const id = ++this.#lastId
    const ip = `10.68.1.${id}`
    this.#publish(ip, names)
    sh(`ip address add ${ip}/32 dev lo`)
    // The second chain lets a host reach itself through the address.
    nft(`table ip service${id} {
      chain choose { type nat hook prerouting priority -100; }
      chain hairpin { type nat hook postrouting priority 100; }
      chain track { type filter hook forward priority 0; ct state invalid drop; }
    }`)
    return endpoints => {
      const rules = endpoints.flatMap((host, i) => [
        `add rule ip service${id} choose ip daddr ${ip} numgen random mod ${endpoints.length - i} 0 dnat to ${host.ip}`,
        `add rule ip service${id} hairpin ip saddr ${host.ip} ip daddr ${host.ip} snat to ${ROUTER}`,
      ])
      nft([`flush chain ip service${id} choose`, `flush chain ip service${id} hairpin`, ...rules].join('\n'))
    }
  }

  /** Drops the packets between two sets of hosts in silence. */
  cut(some: readonly Host[], others: readonly Host[] = this.#hosts): Heal {
    return this.#filter(some, others, ['drop'])
  }

  /** Resets their connections, old and new. */
  refuse(some: readonly Host[], others: readonly Host[]): Heal {
    return this.#filter(some, others, ['meta l4proto tcp reject with tcp reset'])
  }

  /** Drops the packets of the connections that exist, as a gateway does that has lost its state. New connections work. */
  forget(some: readonly Host[], others: readonly Host[]): Heal {
    const mark = ++this.#lastId
    return this.#filter(some, others, [`tcp flags syn ct mark set ${mark}`, `ct mark != ${mark} drop`])
  }

  #filter(some: readonly Host[], others: readonly Host[], actions: readonly string[]): Heal {
    const table = `table ip fault${++this.#lastId}`
    const directions = [`ip saddr ${setOf(some)} ip daddr ${setOf(others)}`, `ip saddr ${setOf(others)} ip daddr ${setOf(some)}`]
    const rules = actions.flatMap(action => directions.map(direction => `${direction} ${action};`))
    nft(`${table} { chain passing { type filter hook forward priority 0; ${rules.join(' ')} }; }`)
    return () => nft(`delete ${table}`)
  }

  #publish(ip: string, names: readonly string[]): void {
    appendFileSync('/etc/hosts', `${ip} ${names.join(' ')}\n`)
  }
}
