/**
 * Keeps the child processes of a broker within the memory of its container (ADR 3). Each has a limit of its own, but together with the broker
 * they may exceed that of the container, and Kubernetes then kills all of its processes.
 */
import type { ChildProcess } from 'node:child_process'
import { MessageChannel, receiveMessageOnPort } from 'node:worker_threads'
import type { MessagePort } from 'node:worker_threads'
import { startThread } from '../../storage/threads/start-thread.ts'
import { containerLimit, processUse } from './container-use.ts'
import type { WatchedChild } from './container-watch.ts'

const program = new URL('./container-watch.ts', import.meta.url)
/** The watcher thread stays for this long after the last child process has ended, since a job that was refused is soon tried again. */
const IDLE_MS = 30_000

interface Child extends WatchedChild {
  isResting: boolean
  readonly refuse: (reason: string) => void
}

const children = new Map<ChildProcess, Child>()
let watch: { readonly port: MessagePort; readonly limitBytes: number } | null = null
let idle: NodeJS.Timeout | undefined

/**
 * Watches a child process. If it is killed because the container is out of memory, `refuse` is called before its `close` event, with a
 * phrase for the error message ("needs more memory than …").
 */
export function keepWithinContainer(process: ChildProcess, refuse: Child['refuse']): void {
  const [limitBytes, { pid }] = [containerLimit(), process]
  if (limitBytes === null || pid === undefined || processUse(pid) === 0) return
  clearTimeout(idle)
  if (watch?.limitBytes !== limitBytes) startWatch(limitBytes)
  children.set(process, { pid, isResting: false, refuse })
  announce()
  process.once('exit', () => {
    for (let killed; (killed = receiveMessageOnPort(watch!.port)) !== undefined;) refuseChild(killed.message as number)
    children.delete(process)
    announce()
    if (children.size === 0) idle = setTimeout(endWatch, IDLE_MS).unref()
  })
}

/** Marks a process as idle (waiting for a job) or busy. Idle processes are killed first. */
export function noteResting(process: ChildProcess, isResting: boolean): void {
  const child = children.get(process)
  if (child === undefined || child.isResting === isResting) return
  child.isResting = isResting
  announce()
}

function startWatch(limitBytes: number): void {
  endWatch()
  const { port1, port2 } = new MessageChannel()
  startThread(program, { workerData: { limitBytes, port: port2 }, transferList: [port2] }).unref()
  watch = { port: port1, limitBytes }
}

/** Closes the port, which ends the watcher thread. */
function endWatch(): void {
  watch?.port.close()
  watch = null
}

function announce(): void {
  const watched = Array.from(children.values(), ({ pid, isResting }): WatchedChild => ({ pid, isResting }))
  watch!.port.postMessage(watched, [])
}

function refuseChild(pid: number): void {
  const reason = `needs more memory than is free in the container of ${Math.round(watch!.limitBytes / 2 ** 20)} MiB`
  for (const child of children.values()) if (child.pid === pid) child.refuse(reason)
}
