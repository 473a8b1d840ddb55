/** The file in which `bayou context` keeps the connection options of clusters. Only its owner can read it. */
import { existsSync, mkdirSync, renameSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { z } from 'zod'
import { jsonOrUndefined } from '../../../storage/json/json-or-undefined.ts'
import { readTextFile } from '../../config/text-file.ts'
import { ApiError } from '../../contract/api-error.ts'
import { usageError } from '../failure.ts'

export type Environment = Readonly<Record<string, string | undefined>>

const FILE_BYTES_MAX = 4 * 1024 * 1024

const text = z.string().optional()
const savedContext = z.object({
  name: z.string(),
  broker: text,
  url: text,
  user: text,
  password: text,
  mechanism: text,
  token: text,
  tls: z.boolean().optional(),
  tlsCa: text,
  tlsCert: text,
  tlsKey: text,
})
const content = z.object({ current: z.string().nullable(), contexts: z.array(savedContext) })
export type SavedContext = z.infer<typeof savedContext>
export type Contexts = z.infer<typeof content>

/** Throws ApiError. */
export function readContexts(environment: Environment): Contexts {
  const path = contextsPath(environment)
  if (path === null || !existsSync(path)) return { current: null, contexts: [] }
  // The error of a parser could quote a secret.
  const { data } = content.safeParse(jsonOrUndefined(withFile(path, () => readTextFile(path, FILE_BYTES_MAX))))
  if (data === undefined)
    throw usageError(`${path} is not a valid file of contexts`, 'Correct it, or delete it and save the contexts again.')
  return data
}

export function writeContexts(environment: Environment, contexts: Contexts): void {
  const path = contextsPath(environment)
  if (path === null) throw usageError('there is no folder for contexts', 'Set HOME or XDG_CONFIG_HOME.')
  const aside = `${path}.${process.pid}`
  withFile(path, () => {
    mkdirSync(dirname(path), { recursive: true, mode: 0o700 })
    writeFileSync(aside, `${JSON.stringify(contexts, null, 2)}\n`, { mode: 0o600, flag: 'wx' })
    renameSync(aside, path)
  })
}

export function contextNamed({ contexts }: Contexts, name: string): SavedContext {
  const found = contexts.find(context => context.name === name)
  if (found === undefined) throw usageError(`there is no context ${name}`, 'Run bayou context list to see the contexts.')
  return found
}

function contextsPath({ XDG_CONFIG_HOME, APPDATA, HOME }: Environment): string | null {
  const folder = XDG_CONFIG_HOME || APPDATA || (HOME && join(HOME, '.config'))
  return folder ? join(folder, 'bayou', 'contexts.json') : null
}

function withFile<T>(path: string, work: () => T): T {
  try {
    return work()
  } catch (error) {
    throw new ApiError(500, 'CONTEXTS_FAILED', `cannot use ${path}: ${(error as Error).message}`)
  }
}
