/**
 * Speeds up the loading of the broker. For each import statement Node asks the file system whether the file exists, whether it is a link, and
 * to which package it belongs. Our own modules import each other by exact relative paths, so none of that is needed.
 */
import { registerHooks } from 'node:module'

/** Runs `load`, during which imports between our own modules are resolved without the file system. */
export async function withOwnImportsResolved<T>(load: () => Promise<T>): Promise<T> {
  const folders = ['src', 'storage', 'protocol'].map(name => new URL(`../${name}/`, import.meta.url).href)
  // The npm package has compiled code.
  const [extension, format] = import.meta.url.endsWith('.ts') ? ['.ts', 'module-typescript'] : ['.js', 'module']
  const hooks = registerHooks({
    resolve(specifier, context, next) {
      const { parentURL = '' } = context
      const isOwn = specifier.startsWith('.') && specifier.endsWith(extension) && folders.some(folder => parentURL.startsWith(folder))
      return isOwn ? { url: new URL(specifier, parentURL).href, format, shortCircuit: true } : next(specifier, context)
    },
  })
  try {
    return await load()
  } finally {
    hooks.deregister()
  }
}
