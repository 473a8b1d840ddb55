/** Ends and starves processes. */
import type { ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import type { Heal } from './network.ts'

const PERIOD_MS = 100
const MS_PER_CLOCK_TICK = 10

const hasEnded = (child: ChildProcess): boolean => (child.exitCode ?? child.signalCode) !== null

/** Resolves with the exit code, or with the signal that ended the process. */
export async function endOf(child: ChildProcess): Promise<number | string> {
  if (!hasEnded(child)) await once(child, 'exit')
  return child.exitCode ?? child.signalCode!
}

export function kill(child: ChildProcess, signal: NodeJS.Signals = 'SIGKILL'): Promise<number | string> {
  child.kill(signal)
  return endOf(child)
}

/**
 * Stops a process whenever it has used up its share of a period, as the CPU limit of a container does. Busy loops would starve other
 * deployments too, and a cgroup would outlive the sandbox.
 */
export function limitCpu(child: ChildProcess, cores: number): Heal {
  const balanceMs = (): number => {
    const fields = readFileSync(`/proc/${child.pid}/stat`, 'utf8').split(') ')[1]!.split(' ')
    return performance.now() * cores - (Number(fields[11]) + Number(fields[12])) * MS_PER_CLOCK_TICK
  }
  let floorMs = balanceMs()
  const timer = setInterval(() => {
    if (hasEnded(child)) return clearInterval(timer)
    const nowMs = balanceMs()
    floorMs = Math.max(floorMs, nowMs - PERIOD_MS * cores)
    child.kill(nowMs > floorMs ? 'SIGCONT' : 'SIGSTOP')
  }, PERIOD_MS / 5)
  return () => {
    clearInterval(timer)
    child.kill('SIGCONT')
  }
}
