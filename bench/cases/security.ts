/** What TLS and ACLs cost, and what an attack of clients without a user leaves to the others. */
import { mkdtemp, readFile, readdir, rm } from 'node:fs/promises'
import type { Profiler } from 'node:inspector'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createAuthority } from '../../test/support/certificates.ts'
import type { LoadFlags, LoadMode } from '../load.ts'
import { median } from '../stats.ts'
import type { Numbers } from '../stats.ts'
import type { Target, TargetOptions } from '../target.ts'
import type { Case, CaseContext } from './case.ts'
import { bandwidth, bayouAlone } from './case.ts'
import { MB, Meter, flushed, load, rates, secondsOf, sleep } from './parts.ts'

const secured = { theme: 'Security', subjects: bayouAlone, stores: ['minio'] } as const
const user = { login: 'bench:bench-secret', topic: 'p', size: 1024 }
const authorizationSources = /\/src\/(api\/(guard|access-\w+)|security\/authorizer|cluster\/acl-store)\.ts$/

export const securityCases: readonly Case[] = [
  {
    ...secured,
    name: 'produce-tls',
    about: 'unthrottled, 1 KiB, to two listeners of one broker in turns: with TLS 1.3 and without',
    stores: ['minio', 'dir'],
    columns: [{ key: 'ratioPlaintext', title: 'of the rate without TLS', unit: '×', better: 'higher' }, bandwidth],
    run: producesInTurns,
  },
  {
    ...secured,
    name: 'security-tls',
    about: 'unthrottled, 1 KiB, with TLS 1.3 and without',
    columns: [
      { key: 'produceSecondsPerGb', title: 'more CPU of the main thread, producing', unit: 's/GB', better: 'lower' },
      { key: 'consumeSecondsPerGb', title: 'consuming', unit: 's/GB', better: 'lower' },
      bandwidth,
      { key: 'ratioPlaintext', title: 'of that without TLS', unit: '×', better: 'higher' },
    ],
    async run(context) {
      const [plain, tls] = [await traffic(context, false), await traffic(context, true)]
      return {
        produceSecondsPerGb: tls.produce['mainSecondsPerGb']! - plain.produce['mainSecondsPerGb']!,
        consumeSecondsPerGb: tls.consume['mainSecondsPerGb']! - plain.consume['mainSecondsPerGb']!,
        megabytesPerSecond: tls.produce['megabytesPerSecond']!,
        ratioPlaintext: tls.produce['megabytesPerSecond']! / plain.produce['megabytesPerSecond']!,
      }
    },
  },
  {
    ...secured,
    name: 'security-acls',
    about: 'share of authorization in a CPU profile of the main thread while clients produce, with 1,000 ACLs',
    columns: [
      { key: 'unbatchedPercent', title: 'one record a request', unit: '%', better: 'lower' },
      { key: 'batchedPercent', title: 'full batches', unit: '%', better: 'lower' },
    ],
    run: async context => ({
      unbatchedPercent: await authorizationPercent(context, 'latency', { connections: 16 }),
      batchedPercent: await authorizationPercent(context, 'produce', {}),
    }),
  },
  {
    ...secured,
    name: 'security-attack',
    about:
      'unthrottled, 1 KiB, SASL_SSL, while 200 addresses open 1,000 connections a second: silence, half handshakes, garbage, large frames, slow bytes, wrong passwords',
    columns: [
      { key: 'ratioCalm', title: 'of the rate without the attack', unit: '×', better: 'higher' },
      bandwidth,
      { key: 'rssPeakMb', title: 'most memory', unit: 'MB', better: 'lower' },
      { key: 'calmRssPeakMb', title: 'without the attack', unit: 'MB', better: 'lower' },
    ],
    async run(context) {
      const rounds: Numbers[] = []
      for (let round = 0; round < (context.quick ? 1 : 3); round++) rounds.push(await attackRound(context))
      return Object.fromEntries(Object.keys(rounds[0]!).map(key => [key, median(rounds.map(round => round[key]!))]))
    },
  },
]

async function producesInTurns(context: CaseContext): Promise<Numbers> {
  const { cert, key } = await (await createAuthority()).issue([{ shortName: 'CN', value: 'broker' }])
  const target = await context.start({
    args: [
      '--listeners=PLAINTEXT://127.0.0.1:0,SSL://127.0.0.1:0',
      `--ssl-keystore-certificate-chain=${cert}`,
      `--ssl-keystore-key=${key}`,
    ],
  })
  await load(context, target, 'create', { topic: 'p' })
  // Each turn begins with the backlog of the one before it.
  const rate = async (tls: boolean): Promise<number> => {
    const brokers = target.addressOf!(tls ? 'SSL' : 'PLAINTEXT')
    return (await load(context, target, 'produce', { topic: 'p', size: 1024, brokers, tls, seconds: 1.5, warmup: 0.3 })).megabytesPerSecond!
  }
  for (const tls of [false, true]) await rate(tls)
  const meter = await Meter.start(target)
  const rounds: { readonly plain: number; readonly tls: number }[] = []
  for (let round = 0; round < (context.quick ? 2 : 4); round++) rounds.push({ plain: await rate(false), tls: await rate(true) })
  const cost = await meter.stop()
  await target.stop()
  return {
    megabytesPerSecond: median(rounds.map(({ tls }) => tls)),
    ratioPlaintext: median(rounds.map(({ plain, tls }) => tls / plain)),
    ...cost,
  }
}

/** Starts a broker with SASL, and creates the topic. */
async function start(context: CaseContext, tls: boolean, options: TargetOptions = {}): Promise<Target> {
  const { cert, key } = await (await createAuthority()).issue([{ shortName: 'CN', value: 'broker' }])
  const args = [
    `--listeners=${tls ? 'SASL_SSL' : 'SASL_PLAINTEXT'}://127.0.0.1:0`,
    ...(tls ? [`--ssl-keystore-certificate-chain=${cert}`, `--ssl-keystore-key=${key}`] : []),
    '--http-auth=none',
    '--sasl-enabled-mechanisms=PLAIN',
    `--sasl-users=${user.login}`,
    ...(options.args ?? []),
  ]
  const target = await context.start({ ...options, args })
  await load(context, target, 'create', { ...user, tls })
  return target
}

async function produce(context: CaseContext, target: Target, tls: boolean, seconds: number): Promise<Numbers> {
  const meter = await Meter.start(target)
  const result = await load(context, target, 'produce', { ...user, tls, seconds, warmup: 1 })
  await flushed(target)
  return { ...rates(result), ...(await meter.stop(result.valueBytes! / MB)) }
}

async function traffic(context: CaseContext, tls: boolean): Promise<{ readonly produce: Numbers; readonly consume: Numbers }> {
  const target = await start(context, tls)
  // These records stay in memory, and warm up the broker.
  const { valueBytes } = await load(context, target, 'produce', { ...user, tls, records: 80_000, seconds: 60, warmup: 0 })
  await flushed(target)
  const meter = await Meter.start(target)
  const reads = context.quick ? 4 : 12
  for (let read = 0; read < reads; read++) await load(context, target, 'consume', { ...user, tls })
  const consume = await meter.stop((reads * valueBytes!) / MB)
  const produced = await produce(context, target, tls, secondsOf(context, 6, 4))
  await target.stop()
  return { produce: produced, consume }
}

async function attackRound(context: CaseContext): Promise<Numbers> {
  const target = await start(context, true)
  const seconds = secondsOf(context, 8, 4)
  await produce(context, target, true, 3)
  const calm = await produce(context, target, true, seconds)
  const [attack, attacked] = await Promise.all([
    // It begins when the producer has connected, at the end of its warm-up.
    sleep(1000).then(() => load(context, target, 'attack', { rate: 1000, seconds: seconds - 1 })),
    produce(context, target, true, seconds),
  ])
  await target.stop()
  return {
    ...attacked,
    ratioCalm: attacked['megabytesPerSecond']! / calm['megabytesPerSecond']!,
    calmRssPeakMb: calm['rssPeakMb']!,
    connectionsPerSecond: attack.connectionsPerSecond!,
    attackerCores: attack.loadCpuSeconds / (seconds - 1),
  }
}

/** Counts the samples of a profile, because two runs differ by more than authorization costs. */
async function authorizationPercent(context: CaseContext, mode: LoadMode, flags: LoadFlags): Promise<number> {
  const others = Array.from({ length: 999 }, (_, n) => `TOPIC:PREFIXED:team-${n} ALLOW ALL * User:team-${n}`)
  const args = [
    '--authorizer-class-name=org.apache.kafka.metadata.authorizer.StandardAuthorizer',
    `--acls=TOPIC:PREFIXED:p ALLOW ALL * User:bench;${others.join(';')}`,
  ]
  const profileDir = await mkdtemp(join(tmpdir(), 'bayou-profile-'))
  try {
    const target = await start(context, false, { args, profileDir })
    await load(context, target, mode, { ...user, ...flags, seconds: 3 })
    const fromUs = Number(process.hrtime.bigint() / 1000n)
    await load(context, target, mode, { ...user, ...flags, seconds: secondsOf(context, 20, 4) })
    const toUs = Number(process.hrtime.bigint() / 1000n)
    await target.stop()
    // An earlier profile is that of bin/bayou.js, before it replaced its process.
    const ofMainThread = (await readdir(profileDir)).sort().findLast(name => name.includes(`.${target.pid}.0.`))!
    const frames = busyFrames(JSON.parse(await readFile(join(profileDir, ofMainThread), 'utf8')) as Profiler.Profile, fromUs, toUs)
    return (100 * frames.filter(({ url }) => authorizationSources.test(url)).length) / frames.length
  } finally {
    await rm(profileDir, { recursive: true })
  }
}

/** The running function of each sample between two times of the monotonic clock. */
function busyFrames(
  { nodes, startTime, samples = [], timeDeltas = [] }: Profiler.Profile,
  fromUs: number,
  toUs: number,
): readonly { readonly url: string }[] {
  const frames = new Map(nodes.map(({ id, callFrame }) => [id, callFrame]))
  let us = startTime
  return samples
    .filter((_, i) => (us += timeDeltas[i]!) >= fromUs && us <= toUs)
    .map(id => frames.get(id)!)
    .filter(({ functionName }) => functionName !== '(idle)')
}
