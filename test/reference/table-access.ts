/** Runs docs/TABLE-ACCESS.md in the reference deployment. It needs Linux and root. */
import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { runInSandbox } from './sandbox.ts'
import { findPrograms, sandboxVariables } from './tools.ts'

const logs = mkdtempSync(join(tmpdir(), 'bayou-table-access-'))
console.log(`logs: ${logs}`)
const programs = await findPrograms()
const logFile = join(logs, 'walk.log')
const walk = [join(import.meta.dirname, 'table-access-walk.ts'), logs, JSON.stringify(programs)]
const code = await runInSandbox(walk, sandboxVariables(programs), logFile)
console.log(readFileSync(logFile, 'utf8'))
if (code === 0) rmSync(logs, { recursive: true })
else process.exitCode = 1
