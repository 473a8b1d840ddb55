/** A Ceph cluster on 127.0.0.1: one monitor, one OSD in memory, and the S3 gateway with the bucket of `s3-bucket.ts`. */
import { execFile } from 'node:child_process'
import { randomUUID } from 'node:crypto'
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { createBucket, credentials, variablesFor } from '../../../scripts/s3-bucket.ts'
import type { S3Variables } from '../../../scripts/s3-bucket.ts'
import { freePorts, startDaemon, whileRunning } from '../../support/daemon.ts'
import type { Daemon } from '../../support/daemon.ts'

const execute = promisify(execFile)
const START_MS = 600_000

export interface RunningCeph {
  readonly env: S3Variables
  /** Runs `radosgw-admin`, and returns its output. */
  admin(...args: string[]): Promise<string>
  stop(): Promise<unknown>
}

/** `dir` is empty. The first call downloads Ceph. */
export async function startCeph(dir: string): Promise<RunningCeph> {
  const tree = (await execute(join(import.meta.dirname, 'install.sh'))).stdout.trim()
  const libraries = `${tree}/usr/lib/x86_64-linux-gnu`
  const [monitorPort, gatewayPort] = await freePorts(2)
  const [cluster, osd, monitor] = [randomUUID(), randomUUID(), `v2:127.0.0.1:${monitorPort}`]
  const env = { CEPH_CONF: join(dir, 'ceph.conf'), PYTHONHOME: `${tree}/usr`, PYTHONPATH: `${tree}/usr/lib/python3/dist-packages` }
  writeFileSync(env.CEPH_CONF, configuration(dir, libraries, cluster, monitor, gatewayPort!))
  for (const name of ['mon', 'osd']) mkdirSync(join(dir, name))

  // The programs need the loader and the libraries of their own release of Debian.
  const loader = [`${libraries}/ld-linux-x86-64.so.2`, '--library-path', `${libraries}:${libraries}/ceph`]
  const commandOf = (program: string, args: readonly string[]): string[] => [...loader, `${tree}/usr/bin/${program}`, ...args]
  const run = async (program: string, ...args: string[]): Promise<string> =>
    (await execute(loader[0]!, commandOf(program, args).slice(1), { env, timeout: START_MS })).stdout
  const daemons: Daemon[] = []
  const serve = (program: string, ...args: string[]): void => void daemons.push(startDaemon(commandOf(program, ['-d', ...args]), env))
  const stop = (): Promise<unknown> => Promise.all(daemons.map(daemon => daemon.kill()))
  const admin = (...args: string[]): Promise<string> => whileRunning(daemons, run('radosgw-admin', ...args))

  const endpoint = `http://127.0.0.1:${gatewayPort}`
  try {
    await run('monmaptool', '--create', '--addv', 'a', `[${monitor}]`, '--fsid', cluster, join(dir, 'monmap'))
    await run('ceph-mon', '--mkfs', '-i', 'a', '--monmap', join(dir, 'monmap'))
    serve('ceph-mon', '-i', 'a')
    await whileRunning(daemons, run('python3', `${tree}/usr/bin/ceph`, 'osd', 'new', osd))
    await run('ceph-osd', '--mkfs', '-i', '0', '--osd-uuid', osd)
    serve('ceph-osd', '-i', '0')
    const keys = ['--access-key', credentials.accessKeyId, '--secret', credentials.secretAccessKey]
    await admin('user', 'create', '--uid', 'bayou', '--display-name', 'Bayou', ...keys)
    serve('radosgw')
    await whileRunning(
      daemons,
      createBucket(endpoint, () => null, START_MS),
    )
  } catch (error) {
    await stop()
    throw error
  }
  return { env: variablesFor(endpoint), admin, stop }
}

function configuration(dir: string, libraries: string, cluster: string, monitor: string, gatewayPort: number): string {
  return `[global]
fsid = ${cluster}
mon host = [${monitor}]
public addr = 127.0.0.1
cluster addr = 127.0.0.1
ms bind msgr1 = false
ms mon client mode = crc
auth cluster required = none
auth service required = none
auth client required = none
run dir = ${dir}
crash dir = ${dir}
admin socket =
log file =
mon cluster log file =
erasure code dir = ${libraries}/ceph/erasure-code
plugin dir = ${libraries}/ceph
osd class dir = ${libraries}/rados-classes
mon allow pool size one = true
osd pool default size = 1
osd pool default pg num = 4
osd pool default pg autoscale mode = off
osd crush chooseleaf type = 0
mon data = ${dir}/mon
mon data avail crit = 0
osd data = ${dir}/osd
osd objectstore = memstore
memstore device bytes = ${4 * 2 ** 30}
osd op queue = wpq
rgw data = ${dir}
rgw frontends = beast endpoint=127.0.0.1:${gatewayPort}
rgw s3 auth use sts = true
rgw sts key = 0123456789abcdef
`
}
