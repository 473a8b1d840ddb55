/** What is tested on each server: the contract, and three brokers that are killed under load. */
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { probeStore } from '../../storage/objects/probe.ts'
import { describeObjectStore } from '../storage/objects/contract.ts'
import { testEnv } from '../support/env.ts'
import { LoadedCluster } from './loaded-cluster.ts'
import { openOn } from './servers.ts'
import type { ServerKind, StoreServer } from './servers.ts'

async function start(kind: ServerKind): Promise<StoreServer> {
  const dir = await mkdtemp(join(tmpdir(), 'bayou-store-'))
  const server = await kind.start(dir)
  const stop = async (): Promise<void> => {
    await server.stop()
    await rm(dir, { recursive: true, force: true })
  }
  return { ...server, stop }
}

export function describeContract(name: string, kind: ServerKind): void {
  const open = async () => {
    const server = await start(kind)
    const [store, other] = await Promise.all([openOn(server, 'a folder'), openOn(server, 'a folder/')])
    await probeStore(store, testEnv())
    return { store, other, close: async () => void (await Promise.all([store.close(), other.close(), server.stop()])) }
  }
  describeObjectStore(name, open, { hasOwnOrder: kind.hasOwnOrder === true, hasMultipart: kind.lacksMultipart !== true })
}

export function testKilledBrokers(name: string, kind: ServerKind): void {
  test(`${name}: three brokers lose no acknowledged record when one is killed, and when all are`, async t => {
    const server = await start(kind)
    t.after(() => server.stop())
    const cluster = await LoadedCluster.start(t, server)
    await cluster.brokers[0]!.kill()
    await cluster.progress('without the first broker')
    await cluster.startBroker(0)
    await cluster.progress('with three brokers again')
    await cluster.killAll()
    await cluster.startAll()
    await cluster.progress('after all were killed')
    await cluster.assertNothingLost()
  })
}
