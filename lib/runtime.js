// What the command and the library must know before they load the broker. Uses only syntax that old versions of Node understand.
import { existsSync } from 'node:fs'

export const majorMin = 26
export const nodeMajor = Number(process.versions.node.split('.')[0])
export const tooOld = `bayou needs Node ${majorMin} or later; this is ${process.version}. Install it from https://nodejs.org.`

/** Returns the URL of a module of src/. A checkout runs its TypeScript sources; the npm package contains only compiled code. */
export function moduleUrl(name) {
  const source = new URL(`../src/${name}.ts`, import.meta.url)
  if (existsSync(source)) return source.href
  const built = new URL(`../dist/src/${name}.js`, import.meta.url)
  if (existsSync(built)) return built.href
  throw new Error('bayou was installed without its build. An install from git must run scripts: repeat it without --ignore-scripts.')
}
