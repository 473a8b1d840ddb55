/** Failures of a start. Those whose cause is outside of this program get one sentence that says what to do. */
import { AddressTakenError } from '../../storage/cluster/own-address.ts'
import { OldBrokerError, previousRelease } from '../../storage/journal/levels.ts'
import { schemeOf } from '../../storage/objects/bucket/address.ts'
import type { BucketScheme } from '../../storage/objects/bucket/address.ts'
import { NoCredentialsError } from '../../storage/objects/bucket/credential-cache.ts'
import { LaneStoreError } from '../../storage/recovery/lane-store-label.ts'
import { SupersededError } from '../../storage/recovery/recovery.ts'
import { StoreError } from '../../storage/objects/object-store.ts'
import { findCause } from '../../storage/tasks/find-cause.ts'
import { ConfigError } from '../config/load.ts'
import type { Config, SettingName } from '../config/settings.ts'
import { ExpiringStoreError } from '../doctor/monitor/expiry-guard.ts'
import { endpointRemedy, storeAdvice } from '../doctor/store-advice.ts'
import { FoundSilentError } from '../wiring/open-member.ts'
import { SecuritySettingError } from '../security/setting-error.ts'

/** The broker could not start. `cause` is the original error. */
export class StartError extends Error {
  override readonly name = 'StartError'
}

/** Returns a sentence for failures that the operator can fix, with what to do, or null for bugs, which are logged with their stack. */
export function explain(error: unknown, config: Config, nameOf: (setting: SettingName) => string): string | null {
  if (error instanceof StoreError) {
    const scheme = schemeOf(config.store)
    const remedies = scheme === null ? directoryRemedies : bucketRemedies(scheme, error)
    // The message of a NoCredentialsError already contains advice.
    const remedy = error.kind === 'denied' && findCause(error, NoCredentialsError) !== null ? '' : remedies[error.kind]
    return `the store cannot be used: ${sentence(error.message)}${remedy ?? ''}`
  }
  if (error instanceof LaneStoreError) return `the store of the write-ahead log cannot be used: ${sentence(error.message)}`
  if (error instanceof SecuritySettingError) return `the settings for security cannot be used: ${error.message}`
  if (error instanceof FoundSilentError || error instanceof ConfigError || error instanceof ExpiringStoreError) return error.message
  if (error instanceof AddressTakenError)
    return `${error.message}: give each broker its own with ${nameOf('advertise')} or advertised.listeners`
  if (error instanceof OldBrokerError)
    return `${error.message}: stop all old brokers before you start this release, or first upgrade them to ${previousRelease}`
  if (error instanceof SupersededError) return `${error.message}; find the other one, or stop one of the two`
  const { code, syscall, address, port } = error as { code?: string; syscall?: string; address?: string; port?: number }
  if (syscall !== 'listen' && syscall !== 'getaddrinfo' && syscall !== 'bind') return null
  const where = `${address ?? config.listen.host}:${port ?? config.listen.port}`
  const either = `${nameOf('listen')} or ${nameOf('http')}`
  switch (code ?? '') {
    case 'EADDRINUSE':
      return `${where} is in use: stop the program that has it, or choose another address with ${either} (port 0 picks a free one). An additional broker needs both, and its own ${nameOf('node.id')}`
    case 'EACCES':
      return `no permission to listen on ${where}: choose a port above 1023 with ${either}`
    case 'EADDRNOTAVAIL':
    case 'ENOTFOUND':
    case 'EAI_AGAIN':
      return `${where} is no address of this machine: choose another with ${either}, and tell clients theirs with ${nameOf('advertise')}`
    default:
      return null
  }
}

/** Puts a message on one line, without its full stop. */
function sentence(message: string): string {
  return message.replaceAll(/\s+/g, ' ').replace(/[.\s]+$/, '')
}

function bucketRemedies(scheme: BucketScheme, error: StoreError): Partial<Record<StoreError['kind'], string>> {
  const exact = endpointRemedy(error, scheme)
  if (exact !== null) return { [error.kind]: `. ${exact}` }
  const { credentials, address } = storeAdvice[scheme]
  return {
    denied: `. Check ${credentials} and what they may do in the bucket`,
    unavailable: `. Check that it runs and that ${address}`,
    timeout: '. Check that it runs and can be reached',
  }
}

const directoryRemedies: Partial<Record<StoreError['kind'], string>> = {
  denied: '. Check the owner and the permissions of the directory',
}
