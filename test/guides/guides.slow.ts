/** Every fenced block of the README and the guides is run by a walk, or is listed in not-run.ts. */
import { spawnSync } from 'node:child_process'
import { mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { homedir, tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { after, before, describe, test } from 'node:test'
import type { TestContext } from 'node:test'
import { findMinio, startMinio } from '../../scripts/minio.ts'
import type { RunningMinio } from '../../scripts/minio.ts'
import { noKubernetes } from '../helm/control-plane.ts'
import { noDeltaReaders } from '../support/delta-reader.ts'
import { root } from '../support/source-scan.ts'
import { unless } from '../support/tools.ts'
import { installKafkaTools } from './kafka-tools.ts'
import { assertAllUsed } from './not-run.ts'
import { otherProgramChecks } from './other-programs.ts'
import { Reader } from './reader.ts'
import { inARow, walks } from './walks.ts'
import { checkFirstTable } from './walks/first-steps.ts'

const missing = ['kcat', 'curl', 'openssl', 'java', 'keytool', 'mvn', 'go', 'helm', 'kubectl', 'docker-compose', 'promtool'].filter(
  name => spawnSync('which', [name]).status !== 0,
)
const skip =
  noDeltaReaders ||
  noKubernetes ||
  unless(missing.length === 0, `not installed: ${missing.join(', ')}`) ||
  unless(findMinio() !== null, 'MinIO is not built: npm run minio -- --build-only')

describe('walks', { skip, concurrency: 3 }, () => {
  let work: string
  let minio: RunningMinio | undefined
  let classPath: string
  let env: Record<string, string | undefined>

  before(async () => {
    work = mkdtempSync(join(tmpdir(), 'bayou-guides-'))
    const bin = join(work, 'bin')
    mkdirSync(bin)
    symlinkSync(join(root, 'bin', 'bayou.js'), join(bin, 'bayou'))
    writeFileSync(join(bin, 'python'), `#!/bin/sh\nexec '${process.env['BAYOU_PYTHON']}' "$@"\n`, { mode: 0o755 })
    classPath = await installKafkaTools(bin)
    minio = await startMinio({ dir: join(work, 'minio') })
    env = {
      ...minio.env,
      AWS_ALLOW_HTTP: 'true',
      AWS_EC2_METADATA_DISABLED: 'true',
      BAYOU_CACHE: process.env['BAYOU_CACHE'] ?? join(homedir(), '.cache', 'bayou'),
      // The process of a query has a low priority, and waits for all programs of other walks.
      BAYOU_SQL_TIMEOUT_MS: '150000',
      NODE_COMPILE_CACHE: process.env['NODE_COMPILE_CACHE'],
      PATH: [bin, dirname(process.execPath), join(root, 'node_modules', '.bin'), process.env['PATH']].join(':'),
      npm_config_update_notifier: 'false',
    }
  })

  after(async () => {
    await minio?.stop()
    rmSync(work, { recursive: true, force: true })
  })

  async function follow(t: TestContext, pages: readonly string[]): Promise<Reader> {
    const reader = await Reader.open(pages[0]!, work, env)
    t.after(() => reader.close())
    for (const page of pages) {
      reader.turnTo(page)
      await walks[page]!(reader)
      assertAllUsed(page, reader.used)
    }
    return reader
  }

  test(`${inARow.join(', ')} in a row`, async t => checkFirstTable(await follow(t, inARow)))
  for (const page of Object.keys(walks).filter(name => !inARow.includes(name))) test(page, async t => void (await follow(t, [page])))

  for (const [name, check] of Object.entries(otherProgramChecks)) test(name, () => check({ env: { ...env, HOME: work }, classPath }))
})
