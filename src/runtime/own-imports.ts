/**
 * Speeds up the loading of the program. For each import statement Node asks the file system whether the file exists, whether it is a link,
 * and to which package it belongs. Our own modules import each other by exact relative paths, as do the hundred modules of zod, so none of
 * that is needed.
 */
import { readFileSync } from 'node:fs'
import { registerHooks } from 'node:module'
import { posix } from 'node:path'

/** A folder in which each file with this extension is an ES module of this format. */
interface Folder {
  readonly url: string
  readonly extension: string
  readonly format: string
}

const compiled = { extension: '.js', format: 'module' }
// The npm package has compiled code.
const own = import.meta.url.endsWith('.ts') ? { extension: '.ts', format: 'module-typescript' } : compiled
const folders: readonly Folder[] = [
  ...['src', 'storage', 'protocol'].map(name => ({ url: new URL(`../../${name}/`, import.meta.url).href, ...own })),
  { url: `${posix.dirname(import.meta.resolve('zod'))}/`, ...compiled },
]

/** The URLs of modules that are known to be loaded, with all that they import. */
export const loadedModules = new Set<string>()

/** Runs `load`, during which imports within these folders are resolved without the file system, and read without further checks. */
export async function withOwnImportsResolved<T>(load: () => Promise<T>): Promise<T> {
  const hooks = registerHooks({
    resolve(specifier, context, next) {
      const folder = specifier.startsWith('.') ? folderOf(context.parentURL ?? '') : undefined
      if (folder === undefined || !specifier.endsWith(folder.extension)) return next(specifier, context)
      // zod loads its sixty translations only to export them as `z.locales`.
      const needed = specifier === '../locales/index.js' ? '../locales/en.js' : specifier
      return { url: new URL(needed, context.parentURL).href, format: folder.format, shortCircuit: true }
    },
    load(url, context, next) {
      const folder = folderOf(url)
      if (folder === undefined) return next(url, context)
      loadedModules.add(url)
      return { source: readFileSync(new URL(url), 'utf8'), format: folder.format, shortCircuit: true }
    },
  })
  try {
    return await load()
  } finally {
    hooks.deregister()
  }
}

function folderOf(moduleUrl: string): Folder | undefined {
  return folders.find(({ url, extension }) => moduleUrl.startsWith(url) && moduleUrl.endsWith(extension))
}
