/** `bayou users add`: writes credentials to the journal of a store, whether a broker runs on it or not. A running one reads them soon. */
import { liveIncarnations } from '../../storage/journal/cluster-state.ts'
import { Journal } from '../../storage/journal/journal.ts'
import { openStore } from '../../storage/objects/open-store.ts'
import { StoreError } from '../../storage/objects/object-store.ts'
import { AclStore } from '../metadata/acl-store.ts'
import { Users, credentialOf } from '../metadata/users.ts'
import { wake } from '../cluster/wake.ts'
import type { LoadedConfig } from '../config/load.ts'
import { printable } from '../config/printable.ts'
import { storeOptions } from '../config/store-settings.ts'
import { ApiError } from '../contract/api-error.ts'
import { realEnv } from '../runtime/real-env.ts'
import { scramMechanisms } from '../security/scram.ts'
import { exitCodes } from './exit-codes.ts'
import { exitCodeOf, usageError } from './failure.ts'
import type { NewUser } from './host.ts'
import { aclsForEverything } from './super-user.ts'
import { Terminal } from './terminal/terminal.ts'

/** Returns the exit code. */
export function addUser(loaded: LoadedConfig, user: NewUser): Promise<number> {
  return exitCodeOf(
    () => add(loaded, user),
    user.json,
    text => process.stderr.write(text),
  )
}

async function add({ config }: LoadedConfig, { name, password, isSuper, json }: NewUser): Promise<number> {
  const secret = password ?? (await new Terminal(process, process.env).secret('Password: '))
  if (secret === '') throw usageError('the password is empty; pass --password, or provide it on standard input')
  try {
    const store = await openStore(config.store, realEnv, storeOptions(config))
    const journal = await Journal.open(store, realEnv)
    try {
      const users = new Users(journal, realEnv.clock, new Map())
      const credentials = scramMechanisms.map(async mechanism => ({
        user: name,
        mechanism,
        credential: await credentialOf(mechanism, secret),
      }))
      const problem = (await users.alter(await Promise.all(credentials))).get(name)
      if (problem !== undefined) throw failure(problem.message)
      const refusal = isSuper ? await new AclStore(journal, realEnv.clock).create(aclsForEverything(name)) : null
      if (refusal !== null) throw failure(refusal.message)
      await wake(liveIncarnations(journal.state)[0]?.endpoints ?? [])
    } finally {
      await journal.close()
      await store.close()
    }
  } catch (error) {
    if (!(error instanceof StoreError)) throw error
    throw failure(`cannot access the store: ${error.message}`)
  }
  process.stdout.write(
    `${printable(json ? JSON.stringify({ user: name, store: config.store }) : `saved user ${name} in ${config.store}`)}\n`,
  )
  return exitCodes.ok
}

function failure(message: string): ApiError {
  return new ApiError(500, 'USER_NOT_SAVED', message)
}
