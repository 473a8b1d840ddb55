/**
 * Plays the model of test/together/ for hours on one cluster of three brokers and MinIO, under a steady load, with an upgrade from
 * the last release and a rollback to it. Needs Linux, Python, Go, a JDK and Maven.
 *
 *   node test/chaos/main.ts [--minutes 120] [--seed 1] [--recovery-seconds 30] [--without-upgrade] [--keep]
 *
 * The last checks take some minutes more. After a violation or a signal, or with --keep, the folder with the store and all logs is kept.
 */
import { execFileSync } from 'node:child_process'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { startMinio } from '../../scripts/minio.ts'
import { lastRelease, programOf } from '../releases/releases.ts'
import { DeltaReader } from '../support/delta-reader.ts'
import { Chaos } from './chaos.ts'
import { killDescendants } from './processes.ts'
import { Recovery } from './recovery.ts'
import { Report } from './report.ts'
import { judge } from './series.ts'
import { ChaosWorld } from './world.ts'

/** For the start and the last checks. It only ends a run that hangs. */
const OVERTIME_MINUTES = 40

const { values: options } = parseArgs({
  options: {
    minutes: { type: 'string', default: '120' },
    seed: { type: 'string', default: '1' },
    /** The time to serve again after an accident. Other work on the machine needs more. */
    'recovery-seconds': { type: 'string', default: '30' },
    'without-upgrade': { type: 'boolean', default: false },
    keep: { type: 'boolean', default: false },
  },
})
const [minutes, seed, recoverySeconds] = [Number(options.minutes), Number(options.seed), Number(options['recovery-seconds'])]
if (!(minutes > 0 && minutes <= 1440)) throw new Error('--minutes needs a number above 0, up to 1440')
if (!(Number.isInteger(seed) && seed >= 0 && seed < 2_000_000)) throw new Error('--seed needs a whole number below 2,000,000')
if (!(recoverySeconds > 0)) throw new Error('--recovery-seconds needs a number above 0')

process.setMaxListeners(30)
process.once('exit', killDescendants)
const folder = mkdtempSync(join(tmpdir(), 'bayou-chaos-'))
const report = new Report(folder)
let chaos: Chaos | null = null
for (const signal of ['SIGTERM', 'SIGINT', 'SIGHUP']) process.on(signal, () => end(`the run was ended by ${signal}`))
process.on('uncaughtException', end)
setTimeout(() => end('the run hangs: events.log has the last line of each round'), (minutes + OVERTIME_MINUTES) * 60_000)

report.say(`${minutes} minutes with seed ${seed}, in ${folder}`)
process.env['BAYOU_PYTHON'] ??= execFileSync(join(import.meta.dirname, '../support/delta-python.sh'), { encoding: 'utf8' }).trim()
process.env['MINIO_SCANNER_SPEED'] = 'slowest'
const minio = await startMinio({ dir: join(folder, 'minio') })
Object.assign(process.env, minio.env, { BAYOU_TEST_S3: `s3://${minio.bucket}/chaos`, AWS_EC2_METADATA_DISABLED: 'true' })
const python = new DeltaReader(new URL('../together/other_program.py', import.meta.url))
const oldProgram = options['without-upgrade'] ? null : programOf(lastRelease)
const world = new ChaosWorld(python, folder, oldProgram, seed, new Recovery(1000 * recoverySeconds))
chaos = new Chaos(world, report, { minutes, seed, folder })
await chaos.run().then(() => end(), end)

function end(failure?: unknown): never {
  killDescendants()
  if (failure !== undefined) report.fail(failure)
  const { lines, violations } = judge(report.samples, chaos?.upgradedMinute ?? Infinity)
  for (const text of violations) report.failOnce(text)
  report.print([...(chaos?.summary ?? []), ...lines])
  const isClean = report.violations.length === 0
  if (isClean && !options.keep) rmSync(folder, { recursive: true, force: true, maxRetries: 5 })
  else console.log(`logs, samples and the data of MinIO are in ${folder}; \`npm run minio -- --dir ${folder}/minio\` serves the stores`)
  console.log(isClean ? '1 passed, 0 failed' : `0 passed, ${report.violations.length} failed`)
  process.exit(isClean ? 0 : 1)
}
