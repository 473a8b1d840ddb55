/**
 * The sticky assignor of streams groups. The numbers of active tasks of any two members differ by at most one, once no task warms up. Tasks
 * stay where their state is, and a process never gets a task twice, because its threads share one directory.
 */
import { partsOf, taskOf } from './tasks.ts'
import type { Role, Task, Tasks } from './tasks.ts'
import type { Layout } from './topology.ts'

export interface Candidate {
  readonly processId: string
  /** The tasks that the previous assignment intended for the member (its *target*). */
  readonly target: Tasks
  /** Tasks for which the member has reported local state. */
  readonly stored: Iterable<Task>
  /** Whether the member should restore the state of a task before the task moves to it. */
  readonly needsWarmUp: (task: Task) => boolean
}

interface Slot {
  readonly member: Candidate
  readonly tasks: Map<Task, Role>
  readonly process: { readonly slots: Slot[]; readonly tasks: Set<Task> }
}

interface Placement {
  readonly task: Task
  readonly isStateful: boolean
  /** The members that had the task, by role, and those that have some of its state. */
  readonly before: Record<Role | 'stored', Slot[]>
  active: Slot | null
}

/** Returns the target of each member, in their order. */
export function assign(members: readonly Candidate[], subtopologies: Layout['subtopologies'], standbys: number): Tasks[] {
  const processes = new Map<string, Slot['process']>()
  const placements = new Map<Task, Placement>()
  for (const { id, tasks, isStateful } of subtopologies) {
    for (let partition = 0; partition < tasks; partition++) {
      const before = { activeTasks: [], standbyTasks: [], warmupTasks: [], stored: [] }
      placements.set(taskOf(id, partition), { task: taskOf(id, partition), isStateful, before, active: null })
    }
  }
  const slots = members.map(member => {
    const process = processes.getOrInsertComputed(member.processId, () => ({ slots: [], tasks: new Set() }))
    const slot: Slot = { member, tasks: new Map(), process }
    process.slots.push(slot)
    for (const [task, role] of member.target) placements.get(task)?.before[role].push(slot)
    for (const task of member.stored) placements.get(task)?.before.stored.push(slot)
    return slot
  })
  const stateful = [...placements.values()].filter(({ isStateful }) => isStateful)
  placeActive([...placements.values()], slots)
  const copies = Math.min(standbys, processes.size - 1)
  const share = Math.ceil((placements.size + copies * stateful.length) / slots.length)
  // While a task warms up, its present owner counts as one of the copies.
  const wanted = stateful.map(placement => (warmUp(placement) ? copies - 1 : copies))
  for (let copy = 0; copy < copies; copy++)
    placeStandby(
      stateful.filter((_, index) => wanted[index]! > copy),
      slots,
      share,
    )
  return slots.map(({ tasks }) => tasks)
}

function placeActive(placements: readonly Placement[], slots: readonly Slot[]): void {
  const share = Math.floor(placements.length / slots.length)
  let extras = placements.length % slots.length
  const hasSpace = ({ tasks }: Slot): boolean => tasks.size < share || (tasks.size === share && extras > 0)
  const place = (some: readonly Placement[], choose: (before: Placement['before']) => Slot | undefined): void => {
    for (const placement of some) {
      const slot = placement.active === null ? choose(placement.before) : undefined
      if (slot === undefined) continue
      if (slot.tasks.size === share) extras--
      placement.active = slot
      give(slot, placement.task, 'activeTasks')
    }
  }
  const near = (holders: readonly Slot[]): Slot | undefined =>
    holders.find(hasSpace) ?? leastLoaded(holders[0]?.process.slots ?? [], hasSpace)
  // Partition by partition, so that a member that has too many gives up tasks of all subtopologies.
  const mixed = [...Map.groupBy(placements, ({ task }) => partsOf(task).partition).values()].flat()
  place(mixed, before => (before.warmupTasks.length > 0 ? before.warmupTasks : before.activeTasks).find(hasSpace))
  place(placements, before => near(before.activeTasks) ?? near(before.standbyTasks) ?? near(before.stored))
  place(placements, () => leastLoaded(slots, hasSpace))
}

/** Leaves a task with a member that has its state until the new owner has caught up. Returns whether it did so. */
function warmUp({ task, before, active }: Placement): boolean {
  const holders = [...before.activeTasks, ...before.standbyTasks]
  if (active === null || holders.length === 0 || holders.some(({ process }) => process === active.process)) return false
  if (!active.member.needsWarmUp(task)) return false
  give(active, task, 'warmupTasks')
  give(holders[0]!, task, 'activeTasks')
  return true
}

/** Adds one copy of each task. A member keeps the tasks that it had while it has fewer than `share`. */
function placeStandby(placements: readonly Placement[], slots: readonly Slot[], share: number): void {
  const rest: Task[] = []
  for (const { task, before } of placements) {
    const slot = [...before.standbyTasks, ...before.activeTasks, ...before.stored].find(
      ({ tasks, process }) => tasks.size < share && !process.tasks.has(task),
    )
    if (slot === undefined) rest.push(task)
    else give(slot, task, 'standbyTasks')
  }
  for (const task of rest)
    give(
      leastLoaded(slots, ({ process }) => !process.tasks.has(task))!,
      task,
      'standbyTasks',
    )
}

/** Compares members by their tasks, and equal ones by the tasks of their processes. */
function leastLoaded(slots: readonly Slot[], isAllowed: (slot: Slot) => boolean): Slot | undefined {
  let best: Slot | undefined
  let least = Infinity
  for (const slot of slots) {
    const load = slot.tasks.size * 2 ** 20 + slot.process.tasks.size / slot.process.slots.length
    if (load >= least || !isAllowed(slot)) continue
    best = slot
    least = load
  }
  return best
}

function give(slot: Slot, task: Task, role: Role): void {
  slot.tasks.set(task, role)
  slot.process.tasks.add(task)
}
