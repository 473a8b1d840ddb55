/** What TLS costs. */
import { createAuthority } from '../../test/support/certificates.ts'
import { median } from '../stats.ts'
import type { Numbers } from '../stats.ts'
import type { Case, CaseContext } from './case.ts'
import { bandwidth, bayouAlone } from './case.ts'
import { Meter, load } from './parts.ts'

export const securityCases: readonly Case[] = [
  {
    theme: 'Security',
    subjects: bayouAlone,
    name: 'produce-tls',
    about: 'unthrottled, 1 KiB, to two listeners of one broker in turns: with TLS 1.3 and without',
    stores: ['minio', 'dir'],
    columns: [{ key: 'ratioPlaintext', title: 'of the rate without TLS', unit: '×', better: 'higher' }, bandwidth],
    run: producesInTurns,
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
