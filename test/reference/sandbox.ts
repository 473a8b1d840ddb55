/** Runs a program in namespaces of its own, so that a deployment changes nothing on the machine and leaves no process behind. */
import assert from 'node:assert/strict'
import { execFileSync, spawn } from 'node:child_process'
import { once } from 'node:events'
import { closeSync, mkdirSync, openSync } from 'node:fs'
import { networkInterfaces } from 'node:os'
import { join } from 'node:path'

const LIMIT_MS = 15 * 60_000

export interface Sandbox {
  /** A folder that outlives the sandbox. */
  readonly logs: string
  /** A folder in memory. */
  readonly scratch: string
}

/**
 * Runs a script as process 1 of a new pid namespace, with only the variables of `env`, and returns its exit code. The kernel kills all
 * processes of the namespace when the script or the caller ends.
 */
export async function runInSandbox(script: readonly string[], env: NodeJS.ProcessEnv, logFile: string): Promise<number | null> {
  const unshare = ['unshare', '--net', '--mount', '--pid', '--mount-proc', '--kill-child']
  const log = openSync(logFile, 'a')
  const child = spawn('setpriv', ['--pdeathsig', 'KILL', ...unshare, process.execPath, ...script], {
    env,
    stdio: ['ignore', log, log],
    timeout: LIMIT_MS,
    killSignal: 'SIGKILL',
  })
  closeSync(log)
  return (await once(child, 'exit'))[0] as number | null
}

/** Called by that script. Afterwards its changes to /etc stay in memory. */
export function enterSandbox(logs: string): Sandbox {
  assert.ok(process.pid === 1 && Object.keys(networkInterfaces()).length === 0, 'this program must be started by runInSandbox')
  const scratch = join(logs, 'scratch')
  mkdirSync(scratch)
  execFileSync('mount', ['-t', 'tmpfs', 'scratch', scratch])
  for (const name of ['etc', 'overlay']) mkdirSync(join(scratch, name))
  execFileSync('mount', ['-t', 'overlay', '-o', `lowerdir=/etc,upperdir=${scratch}/etc,workdir=${scratch}/overlay`, 'etc', '/etc'])
  return { logs, scratch }
}
