/** Real processes: one that has ended is fenced at once, and live ones are not, whatever their proxies do. */
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { connect, createServer } from 'node:net'
import type { Socket } from 'node:net'
import { test } from 'node:test'
import type { TestContext } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import { batchOf, createTopic, produce } from '../api/support.ts'
import { eventually, freshStore, removeStore, startTestBroker } from '../support/broker.ts'
import type { TestBroker, TestBrokerOptions } from '../support/broker.ts'
import { RawClient } from '../support/raw-client.ts'
import { lowAddress } from './brokers.ts'

/** Several times what a verdict takes. */
const VERDICT_MS = 3000
const WAIT_MS = 120_000

const lowPort = async (): Promise<number> => Number((await lowAddress()).split(':')[1])

/** Silence fences no broker here. */
async function scene(t: TestContext, intervalMs = 600_000) {
  const store = await freshStore()
  const started: TestBroker[] = []
  t.after(() => Promise.all(started.map(broker => broker.kill())).then(() => removeStore(store)))
  const start = async (id: number, { args = [], ...options }: TestBrokerOptions = {}): Promise<TestBroker> => {
    const session = [`--broker-heartbeat-interval-ms=${intervalMs}`, '--broker-session-timeout-ms=1800000']
    const own = [`--node-id=${id}`, '--auto-leader-rebalance-enable=false', '--table-worker-threads=1']
    const broker = await startTestBroker({ store, args: [...own, ...session, ...args], ...options })
    started.push(broker)
    return broker
  }
  /** The ids of the brokers that were found to have crashed. */
  const verdicts = (): string =>
    started
      .flatMap(({ log }) => log.flatMap(({ msg }) => /^broker (\d+) has crashed/.exec(String(msg))?.[1] ?? []))
      .toSorted()
      .join()
  return { start, verdicts }
}

async function connected(brokers: readonly TestBroker[], lifelines = brokers.length - 1): Promise<void> {
  for (const { http } of brokers) {
    const hasAll = async (): Promise<boolean> =>
      (await (await fetch(`${http}/metrics`)).text()).includes(`\nbayou_cluster_lifelines ${lifelines}\n`)
    await eventually('the lifelines', hasAll, WAIT_MS)
  }
}

/** Returns the offset of a new record. */
function append(brokers: readonly TestBroker[], name: string): Promise<number> {
  const tryAll = async (): Promise<{ baseOffset: number } | undefined> => {
    for (const { address } of brokers) {
      const client = await RawClient.connect(address)
      const result = await produce(client, { name }, batchOf(['x']), { version: 9 }).finally(() => client.close())
      if (result.errorCode === 0) return result
    }
    return undefined
  }
  return eventually('a leader', tryAll, WAIT_MS).then(({ baseOffset }) => baseOffset)
}

test('a killed broker is fenced at once, also after a restart on its port, and one that pauses or stops is not', async t => {
  const { start, verdicts } = await scene(t)
  const port = await lowPort()
  const first = await start(0, { port })
  const client = await RawClient.connect(first.address)
  const { name } = await createTopic(client)
  client.close()
  const [second, third] = [await start(1), await start(2)]
  await connected([first, second, third])
  assert.equal(await append([first], name), 0)
  await first.kill()
  assert.equal(await append([second, third], name), 1)

  const again = await start(0, { port })
  await connected([again, second, third])
  assert.equal(await second.stop(), 0)
  await connected([again, third])
  third.process.kill('SIGSTOP')
  await sleep(VERDICT_MS)
  assert.equal(verdicts(), '0')
  await third.kill()
  assert.equal(await append([again], name), 2)
  await eventually('the log line', () => verdicts() === '0,2')
})

/** At the advertised address of a broker. */
class Proxy {
  readonly port: number
  readonly target: number
  readonly #sockets = new Set<Socket>()
  readonly #server = createServer(outer => {
    const inner = connect(this.target, '127.0.0.1')
    for (const [from, to] of [
      [outer, inner],
      [inner, outer],
    ] as const) {
      this.#sockets.add(from)
      from.on('error', () => to.destroy()).on('close', () => this.#sockets.delete(from))
      from.pipe(to)
    }
  })

  constructor(port: number, target: number) {
    this.port = port
    this.target = target
  }

  async listen(): Promise<void> {
    if (!this.#server.listening) await once(this.#server.listen(this.port, '127.0.0.1'), 'listening')
  }

  refuse(): void {
    this.#server.close()
  }

  drop(how: 'destroy' | 'resetAndDestroy'): void {
    for (const socket of this.#sockets) socket[how]()
  }
}

for (const count of [2, 3]) {
  test(`proxies that close, reset and refuse connections fence none of ${count} brokers, of which one stands still`, async t => {
    // An old answer in a heartbeat would hide a wrong verdict.
    const { start, verdicts } = await scene(t, 200)
    const proxies: Proxy[] = []
    const brokers: TestBroker[] = []
    t.after(() => proxies.forEach(proxy => proxy.refuse()))
    for (let id = 0; id < count; id++) {
      const proxy = (proxies[id] = new Proxy(await lowPort(), await lowPort()))
      await proxy.listen()
      const args = [`--advertise=127.0.0.1:${proxy.port}`]
      brokers[id] = await start(id, { port: proxy.target, args })
    }
    const [busy, own] = [brokers[0]!.process, proxies.slice(0, 1)]
    for (const [refusing, dropping, how] of [
      [own, own, 'destroy'],
      [proxies, proxies, 'destroy'],
      [[], proxies, 'destroy'],
      [own, proxies, 'resetAndDestroy'],
    ] as const) {
      await connected(brokers)
      await sleep(500)
      busy.kill('SIGSTOP')
      for (const proxy of refusing) proxy.refuse()
      for (const proxy of dropping) proxy.drop(how)
      await sleep(VERDICT_MS)
      busy.kill('SIGCONT')
      for (const proxy of refusing) await proxy.listen()
      assert.equal(verdicts(), '')
    }
    await connected(brokers)
  })
}
