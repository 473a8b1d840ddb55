// Is copied into the folder of a bundle (build.ts), and loaded before each process and thread of a test. Sends imports of the source there.
const { existsSync, readFileSync, writeFileSync } = require('node:fs')
const { registerHooks } = require('node:module')
const path = require('node:path')
const { pathToFileURL } = require('node:url')
const { Script } = require('node:vm')

const root = pathToFileURL(path.join(__dirname, '../../../../')).href
const folder = pathToFileURL(path.join(__dirname, '/')).href
const codeFile = path.join(__dirname, 'program.code')

/** Returns the URL that stands in for a module of the source, or null for other modules. */
function bundledUrl(url) {
  const file = url?.startsWith(root) ? url.slice(root.length) : ''
  return /^(src|storage|protocol)\/.*\.ts$/.test(file) && process.env.TESTS_NEED_SOURCE === undefined ? `${folder}${file}.mjs` : null
}

registerHooks({
  resolve(specifier, context, next) {
    const url = specifier.endsWith('.ts') ? bundledUrl(URL.parse(specifier, context.parentURL)?.href) : null
    return url === null ? next(specifier, context) : { url, format: 'module', shortCircuit: true }
  },
})

let script, modules
process[Symbol.for('bundle')] = {
  load: file => (modules ??= runProgram())[file](),
  saveCode: () => writeFileSync(codeFile, script.createCachedData()),
}

function runProgram() {
  // The process of a query gets no variables, so it would not load this file.
  const children = require('node:child_process')
  const { fork } = children
  children.fork = (program, ...rest) => fork(program instanceof URL ? new URL(bundledUrl(program.href) ?? program) : program, ...rest)

  const filename = path.join(__dirname, 'program.js')
  script = new Script(readFileSync(filename).latin1Slice(), { filename, cachedData: savedCode() })
  if (script.cachedDataRejected) throw new Error(`V8 has refused ${codeFile}: see savedCode in ${__filename}`)
  let all
  script.runInThisContext()(registered => (all = registered), require)
  return all
}

/**
 * V8 refuses code that was saved under other flags, whose hash is the fourth word of its header (`SerializedCodeData`). Tests and brokers
 * differ only in flags for the heap and the optimizers, which do not change bytecode. So the code gets the hash of this process.
 */
function savedCode() {
  if (!existsSync(codeFile)) return undefined
  const code = readFileSync(codeFile)
  new Script('').createCachedData().copy(code, 12, 12, 16)
  return code
}
