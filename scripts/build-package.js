// Builds what the package and the image run: JavaScript in dist/, and the types of `start` in dist/index.d.ts. It is part of `prepare`,
// the only script that npm runs for an install from git. It does not check types, so that `npm ci` stays quick.
import { execFileSync } from 'node:child_process'
import { existsSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'

const root = fileURLToPath(new URL('..', import.meta.url))
const compiler = join(root, 'node_modules', 'typescript', 'bin', 'tsc')

if (existsSync(compiler)) {
  for (const layer of ['protocol', 'storage', 'src']) rmSync(join(root, 'dist', layer), { recursive: true, force: true })
  execFileSync(process.execPath, [compiler, '-p', 'tsconfig.build.json', '--noCheck'], { cwd: root, stdio: 'inherit' })
  writeFileSync(join(root, 'dist', 'index.d.ts'), await declarations())
} else if ('_PACOTE_NO_PREPARE_' in process.env && process.env.npm_config_global === 'true') {
  // npm passes --global on to the install in its temporary clone. It would report success, and leave a link to the deleted clone.
  console.error('npm cannot install a package globally from git. Run npm pack git+URL, and install the tarball with --global.')
  process.exitCode = 1
} else if (['pack', 'publish'].includes(process.env.npm_command)) {
  throw new Error('The package cannot be built without the development dependencies: run npm ci first.')
}

/** One file without imports, so that a user's compiler reads none of our dependencies. */
async function declarations() {
  const { settingNames, settingOf } = await import('../dist/src/config/settings.js')
  const fields = settingNames
    .filter(name => name !== 'processes')
    .map(name => {
      const setting = settingOf(name)
      const comment = `${setting.doc} Valid values: ${setting.allowed}.`.replaceAll('*/', '*\\/')
      return `  /** ${comment} */\n  readonly '${name}'?: ${typeOf(name, setting)} | undefined`
    })
  const broker = readFileSync(join(root, 'src', 'start', 'embedded-broker.ts'), 'utf8').replace(/^\/\/.*\n/, '')
  return `/// <reference lib="esnext.disposable" />
${broker}
/** Settings by name, as in docs/CONFIG.md. */
export interface Settings {
${fields.join('\n')}
  /** A setting of a single listener. */
  readonly [name: \`listener.name.\${string}\`]: string | number | boolean | undefined
}

/** Starts a broker in this process, by default in memory, on free ports and without a log. Resolves when clients can connect. */
export declare function start(settings?: Settings): Promise<Broker>
`
}

/** The values that a program passes, which are those of a YAML file. */
function typeOf(name, { type, allowed, schema }) {
  if (name === 'listener.name') return 'string | Readonly<Record<string, string | number | boolean>>'
  if (allowed.startsWith('auto or an integer')) return "number | 'auto'"
  if (type === 'boolean') return 'boolean'
  if (['int', 'long', 'double'].includes(type)) return 'number'
  // Words in any letter case are spelled out before their check.
  const checked = schema.def.out ?? schema
  if (checked.def.type === 'enum') return checked.options.map(value => JSON.stringify(value)).join(' | ')
  return type === 'list' ? 'string | readonly string[]' : 'string'
}
