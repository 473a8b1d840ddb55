/** Checks the commands and settings of prose.ts that are meant for other programs. Most are fragments, so each program is only asked. */
import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { parseArgs, promisify } from 'node:util'
import type { ParseArgsConfig } from 'node:util'
import { chooseCases } from '../../bench/cases/all.ts'
import { root } from '../support/source-scan.ts'
import { assertEach, commands, settings } from './prose.ts'
import type { SettingQuote } from './prose.ts'

interface Tools {
  readonly env: Readonly<Record<string, string | undefined>>
  readonly classPath: string
}

const outputs = new Map<string, Promise<string>>()
const ownedBy = (owner: SettingQuote['owner']): SettingQuote[] => settings.filter(setting => setting.owner === owner)
const isScript = (arg: string): boolean => /^(?:test|bench|scripts|\.ci)\/.*\.ts$/.test(arg)

/** Runs each command once. Rejects if it fails. */
function output({ env }: Tools, program: string, ...args: string[]): Promise<string> {
  const key = [program, ...args].join(' ')
  if (!outputs.has(key)) {
    const run = promisify(execFile)(program, args, { env, cwd: root, timeout: 180_000 })
    outputs.set(
      key,
      run.then(({ stdout, stderr }) => stdout + stderr),
    )
  }
  return outputs.get(key)!
}

async function helpOf(tools: Tools, program: string, args: readonly string[]): Promise<string> {
  if (program === 'kcat') return output(tools, program, '-h')
  if (program === 'curl') return output(tools, program, '--help', 'all')
  // Each setting of npm is a flag of all its commands.
  if (program === 'npm')
    return (
      (await output(tools, program, args[0]!, '--help')) +
      (await output(tools, program, 'config', 'ls', '-l')).replaceAll(/^(?:; )?/gm, '--')
    )
  // These have several levels of subcommands, or flags before them.
  const ofAll = ['kubectl', 'docker-compose'].includes(program) ? await output(tools, program, ...args, '--help') : ''
  if (!program.startsWith('kafka-')) return ofAll + (await output(tools, program, args[0]!, '--help'))
  // Some of Kafka's tools end their help with the exit code 1.
  return output(tools, 'sh', '-c', `${program.replace(/(\.sh)?$/, '.sh')} --help 2>&1; [ $? -le 1 ]`)
}

/** Makes a script print the declaration of its options in place of parsing them, and end. */
const printOptions = `data:text/javascript,import util from 'node:util'; import { syncBuiltinESMExports } from 'node:module';
  util.parseArgs = config => { console.log(JSON.stringify(config)); process.exit() }; syncBuiltinESMExports()`

export const otherProgramChecks: Readonly<Record<string, (tools: Tools) => Promise<void>>> = {
  'other programs have the subcommands and flags in the prose': tools =>
    assertEach(
      // No test has a container engine, Rust or a cloud's tools. test/stores/administered.slow.ts runs the commands of mc.
      commands.filter(({ program }) => !['bayou', 'node', 'docker', 'podman', 'cargo', 'gcloud', 'mc'].includes(program)),
      async ({ program, args }) => {
        const own = args.includes('--') ? args.slice(0, args.indexOf('--')) : args
        const help = await helpOf(tools, program, own)
        for (const word of own.filter((arg, index) => arg.startsWith('-') || (index === 0 && program.startsWith('kafka-')))) {
          const flags = program === 'curl' && /^-\w+$/.test(word) ? word.match(/\w/g)!.map(letter => `-${letter}`) : [word.split('=')[0]]
          for (const flag of flags)
            assert.ok(new RegExp(`(?<![\\w-])${flag}(?![\\w-])`).test(help), `the help of ${program} has no ${flag}`)
        }
      },
    ),

  'Node and the scripts of this repository parse their flags': tools =>
    assertEach(
      commands.filter(({ program, args }) => program === 'node' && args[0] !== '--test' && args.some(arg => arg.startsWith('-'))),
      async ({ args }) => {
        const [script = '', ...rest] = args
        if (!isScript(script)) return await output(tools, 'node', '--eval', '0', ...args.filter(arg => arg.startsWith('-')))
        assert.ok(readFileSync(join(root, script), 'utf8').includes('parseArgs('), `${script} has no flags`)
        const config = JSON.parse(await output(tools, 'node', '--import', printOptions, script)) as ParseArgsConfig
        // A flag that stands alone has no value.
        if (rest.length === 1) return assert.ok(Object.hasOwn(config.options!, rest[0]!.slice(2)), `${script} has no such flag`)
        const { values } = parseArgs({ ...config, args: rest })
        if (script === 'bench/main.ts' && 'case' in values) chooseCases(String(values['case']))
      },
    ),

  "Kafka's Java clients parse their settings": async tools => {
    const quoted = ownedBy('java')
    const program = join(import.meta.dirname, 'ClientSettings.java')
    const verdicts = await output(
      tools,
      'java',
      '-XX:TieredStopAtLevel=1',
      '-cp',
      tools.classPath,
      program,
      ...quoted.map(({ text }) => text),
    )
    await assertEach(quoted, ({ text }) => assert.ok(verdicts.includes(`valid ${text}\n`), 'no client accepts it, nor does the broker'))
  },

  'librdkafka parses its settings': tools =>
    assertEach(ownedBy('librdkafka'), ({ text }) => output(tools, 'kcat', '-X', text, '-X', 'dump')),

  'the chart renders with its values': tools => {
    const page = 'docs/KUBERNETES.md'
    const valuesIn = (line: string): SettingQuote[] => ownedBy('chart').filter(({ text }) => line.includes(`\`${text}\``))
    // The values in a row of the table of external access belong together, and are those below `external`.
    const rows = readFileSync(join(root, page), 'utf8')
      .split('\n')
      .map(line => valuesIn(line).map(({ name, value }) => `${name.includes('.') ? '' : 'external.'}${name}=${value}`))
      .filter(values => values.length > 0 && values[0] !== 'external.enabled=true')
    return assertEach(
      rows.map(values => ({ page, text: values.join(',') })),
      ({ text }) => {
        const reachable = /external\.(address|host|type)=/.test(text) ? '' : ',external.type=NodePort'
        const values = `store.url=s3://bucket/prefix,external.enabled=true,external.loadBalancerSourceRanges={10.0.0.0/8},${text.replaceAll(/[{}]/g, '\\$&')}${reachable}`
        return output(tools, 'helm', 'template', 'helm/bayou', '--kube-version', '1.28.0', '--set', values)
      },
    )
  },
}
