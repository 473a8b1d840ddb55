/** Keeps clients from sending the broker's files to an address of their choice, unless the operator has named a folder for that. */
import type { Config } from '../../config/settings.ts'
import { ApiError } from '../../contract/api-error.ts'

/** Throws ApiError if a request names a properties file, or a new address for one, and `link.config.dir` is not set. */
export function requireConfigDir(config: Config, file: string | undefined): void {
  if (file === undefined || config['link.config.dir'] !== '') return
  const hint = 'Set link.config.dir on every broker to the directory that has this file.'
  throw new ApiError(403, 'POLICY_VIOLATION', `the broker may not read ${file}, because link.config.dir is not set`, hint)
}
