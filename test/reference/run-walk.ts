/** Runs a script that sets up a deployment without traffic. It needs Linux and root. */
import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { runInSandbox } from './sandbox.ts'
import { findPrograms, sandboxVariables } from './tools.ts'

/** Runs NAME-walk.ts in a sandbox. Its logs are kept if it fails. */
export async function runWalk(name: string): Promise<void> {
  const logs = mkdtempSync(join(tmpdir(), `bayou-${name}-`))
  console.log(`logs: ${logs}`)
  const programs = await findPrograms()
  const logFile = join(logs, 'walk.log')
  const walk = [join(import.meta.dirname, `${name}-walk.ts`), logs, JSON.stringify(programs)]
  const code = await runInSandbox(walk, sandboxVariables(programs), logFile)
  console.log(readFileSync(logFile, 'utf8'))
  if (code === 0) rmSync(logs, { recursive: true })
  else process.exitCode = 1
}
