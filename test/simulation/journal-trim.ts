/** Runs in which the journal is trimmed after a fraction of a second, and the checks of what each process knows of the journal. */
import type { Env } from '../../storage/env.ts'
import { Journal } from '../../storage/journal/journal.ts'
import { StoreError } from '../../storage/objects/object-store.ts'
import type { ObjectStore } from '../../storage/objects/object-store.ts'
import type { World } from './world.ts'

/** Lets every third seed trim. `trustMs` must be longer than a usual listing takes in the run. */
export function maybeTrimming<W extends World>(world: W, seed: number, trustMs: number): W {
  if (seed % 3 === 1) world.journalTrim = { trustMs, retentionMs: trustMs + 10, entriesMin: 1 }
  return world
}

/** A slow command, such as one that waits for a password: it opens the journal, and uses it a few times after long pauses. Never rejects. */
export async function runCommand(world: World, name: string, store: ObjectStore, env: Env): Promise<void> {
  const { trustMs, retentionMs } = world.journalTrim!
  try {
    const journal = await Journal.open(store, env, { trustMs })
    checkJournal(world, name, journal)
    for (let i = 0; i < 3; i++) {
      await env.clock.sleep(world.env.below(5 * retentionMs))
      if (world.draining) return
      if (world.env.oneIn(2)) await journal.poll()
      else await journal.append(({ nextProducerId: from }) => [{ type: 'producer-ids-allocated', from, to: from + 1, incarnation: 1 }])
    }
  } catch (error) {
    if (!(error instanceof StoreError && error.retriable)) world.fail(`${name} failed: ${String(error)}`)
  }
}

/** A process has only entries that are in the journal, and after a poll all that were there before. */
export function checkJournal(world: World, name: string, journal: Journal): void {
  const { disk } = world
  const checkState = (): void => {
    const { version, commitId } = journal.state
    if (commitId !== disk.journalStates.get(version)?.commitId) world.fail(`${name} has an entry ${version} that is not in the journal`)
  }
  checkState()
  journal.watch(checkState)
  const poll = journal.poll.bind(journal)
  journal.poll = async () => {
    const [known, newest] = [journal.state.version, disk.journal.version]
    if (disk.trimmed.has(known + 1)) world.count('polls for a trimmed entry')
    const count = await poll()
    if (journal.state.version < newest) world.fail(`${name} takes entry ${journal.state.version} for the newest, which was ${newest}`)
    return count
  }
}
