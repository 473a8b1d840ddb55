/** The command on other versions of Node than that of the clone. */
import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { cpSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import { join } from 'node:path'
import { after, test } from 'node:test'
import { root } from '../support/source-scan.ts'
import { run, scratch } from './support.ts'

const asNode = (version: string) => [
  '--import',
  `data:text/javascript,Object.defineProperty(process.versions, 'node', { value: '${version}' })`,
]

test('a broker ends when its launcher is killed', { timeout: 120_000 }, async t => {
  const args = [...asNode('22.0.0'), 'bin/bayou.js', 'serve', '--store', 'memory:', '--listen', '127.0.0.1:0', '--http', 'off']
  const launcher = spawn(process.execPath, args, { cwd: root, detached: true, stdio: ['ignore', 'pipe', 'inherit'] })
  t.after(() => launcher.stdout.readableEnded || process.kill(-launcher.pid!, 'SIGKILL'))
  let output = ''
  launcher.stdout.on('data', chunk => (output += chunk).includes('"msg":"ready"') && launcher.kill('SIGKILL'))
  // The broker shares the pipe, which closes only when both have ended.
  assert.deepEqual(await once(launcher, 'close'), [null, 'SIGKILL'], output)
})

test('Node 24.1 and 24.2 get no load hook', async () => {
  const script = `const { withOwnImportsResolved, loadedModules } = await import('./src/runtime/own-imports.ts')
    await withOwnImportsResolved(() => import('./src/cli/exit-codes.ts'))
    process.stdout.write(String(loadedModules.size > 0))`
  for (const [version, isHooked] of Object.entries({ '24.1.0': 'false', '24.2.0': 'false', '24.21.0': 'true' }))
    assert.equal((await run(process.execPath, [...asNode(version), '--input-type=module', '-e', script], { cwd: root })).stdout, isHooked)
})

test('a download needs no home folder, and its failure names the remedy in one line', async () => {
  const cwd = scratch(after)
  for (const name of ['package.json', 'bin', 'lib']) cpSync(join(root, name), join(cwd, name), { recursive: true })
  let requests = 0
  await using registry = createServer(request => {
    requests++
    request.destroy()
  })
  await once(registry.listen(0, '127.0.0.1'), 'listening')
  // Not even root can create a folder below a file.
  writeFileSync(join(cwd, 'home'), '')
  const env = { PATH: process.env['PATH'], HOME: join(cwd, 'home'), npm_config_registry: `http://127.0.0.1:${registry.address().port}` }
  const launch = (more: object) =>
    run(process.execPath, [...asNode('22.0.0'), 'bin/bayou.js', '--version'], { cwd, env: { ...env, ...more } })
  await assert.rejects(launch({}), { code: 1, stderr: /Set XDG_CACHE_HOME/ })
  await assert.rejects(launch({ XDG_CACHE_HOME: cwd }), {
    code: 1,
    stderr: /^.*\n.*request to http:.* failed.*npm ping\nInstall Node.*\n$/,
  })
  assert.equal(requests, 2)
})
