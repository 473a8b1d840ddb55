/** Finds out whether the stores of a broker charge for requests. The default of `profile` and the prices of a budget follow from that. */
import type { Variables } from '../../storage/env.ts'
import { findAccount } from '../../storage/objects/azure/account.ts'
import { parseBucketAddress, schemeOf } from '../../storage/objects/bucket/address.ts'
import { StoreError } from '../../storage/objects/object-store.ts'
import type { OpenStoreOptions } from '../../storage/objects/open-store.ts'
import { withDefaultProfile } from '../config/load.ts'
import type { LoadedConfig } from '../config/load.ts'
import { laneStoreOf, laneStoreOptions, storeOptions } from '../config/store-settings.ts'
import { storePrices } from './prices.ts'
import type { StorePrices } from './prices.ts'

export interface Provider {
  readonly name: string
  readonly prices: StorePrices
}

/** Null for a store that is not known to charge: a directory, an emulator, or a server of one's own. */
export interface Providers {
  readonly main: Provider | null
  readonly lane: Provider | null
}

export const noProviders: Providers = { main: null, lane: null }

const [standard, express, r2, gcs, azure] = storePrices

/** Providers, recognized by the server's host name. Tigris has no entry in `storePrices`, and is priced as S3 Standard. */
const knownHosts: readonly (Provider & { readonly host: RegExp })[] = [
  { name: 'S3 Express', prices: express, host: /(^|\.)s3express-[^.]+\..*amazonaws\.com(\.cn)?$/ },
  // Only S3 hosts match: other hosts under amazonaws.com are machines and load balancers of AWS customers.
  { name: 'AWS S3', prices: standard, host: /^(?!.*\.elb\.)(.*\.)?s3([.-].*\.|\.)amazonaws\.com(\.cn)?$/ },
  { name: 'GCS', prices: gcs, host: /\.googleapis\.com$/ },
  {
    name: 'Azure Blob',
    prices: azure,
    host: /\.blob\.(core\.(windows\.net|chinacloudapi\.cn|usgovcloudapi\.net)|storage\.azure\.net)$/,
  },
  { name: 'R2', prices: r2, host: /\.r2\.cloudflarestorage\.com$/ },
  { name: 'Tigris', prices: standard, host: /(^|\.)(storage|storageapi|tigris)\.dev$/ },
]

/** Applies the defaults that depend on the stores. Sends no request. */
export async function withStoreDefaults(
  given: LoadedConfig,
  variables: Variables = {},
): Promise<{ readonly loaded: LoadedConfig; readonly providers: Providers }> {
  const options = storeOptions(given.config)
  const own = laneStoreOf(given.config)
  const main = await providerOf(given.config.store, options, variables)
  const lane = own === null ? main : await providerOf(own.address, laneStoreOptions(options, own), variables)
  const charging = lane ?? main
  const loaded = charging === null ? given : withDefaultProfile(given, 'balanced', `default on ${charging.name}`)
  return { loaded, providers: { main, lane } }
}

/** Returns the prices that a budget is computed with. If no store is known to charge, those of S3 Standard are used. */
export function budgetPrices({ main, lane }: Providers): Record<keyof Providers, StorePrices | null> {
  return main === null && lane === null ? { main: standard, lane: standard } : { main: main?.prices ?? null, lane: lane?.prices ?? null }
}

async function providerOf(address: string, options: OpenStoreOptions, variables: Variables): Promise<Provider | null> {
  try {
    const host = await hostOf(address, options, variables)
    return knownHosts.find(known => known.host.test(host)) ?? null
  } catch (error) {
    // Opening the store fails for the same reason, and reports it.
    if (error instanceof StoreError) return null
    throw error
  }
}

/** Returns the host name of a store's server. Empty for a directory, and for the GCS emulator. */
async function hostOf(address: string, options: OpenStoreOptions, variables: Variables): Promise<string> {
  switch (schemeOf(address)) {
    case 's3': {
      const { findEndpoint } = await import('../../storage/objects/s3/endpoint.ts')
      return (await findEndpoint(parseBucketAddress(address).bucket, options.s3 ?? {}, variables)).server.hostname
    }
    case 'gs':
      return variables['STORAGE_EMULATOR_HOST'] ? '' : 'storage.googleapis.com'
    case 'az':
      return findAccount(variables).endpoint.hostname
    case null:
      return ''
  }
}
