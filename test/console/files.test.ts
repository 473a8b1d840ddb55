/** The built files and their routes. */
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { once } from 'node:events'
import { mkdtemp, readdir, rm } from 'node:fs/promises'
import { request } from 'node:http'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { buffer } from 'node:stream/consumers'
import { test } from 'node:test'
import { brotliDecompressSync, gunzipSync } from 'node:zlib'
import { defaultConfig } from '../../src/config/settings.ts'
import { consoleRoutes } from '../../src/http/console-files.ts'
import { Authentication } from '../../src/http/gate/authentication.ts'
import { Gate } from '../../src/http/gate/gate.ts'
import { startHttpServer } from '../../src/http/http-server.ts'
import { plainService } from '../../src/http/plain-routes.ts'
import { realEnv } from '../../src/runtime/real-env.ts'
import { silentLogger } from '../support/silent-logger.ts'
import { root } from '../support/source-scan.ts'

test('the console is served as soon as it is built: compressed, cached, within 300 kB, and nothing else', async t => {
  const parent = await mkdtemp(join(tmpdir(), 'bayou-console-'))
  t.after(() => rm(parent, { recursive: true }))
  const folder = join(parent, 'console')
  const parts = { config: defaultConfig(), clock: realEnv.clock, log: silentLogger(), accounts: () => null, authority: () => null }
  const gate = new Gate({ ...parts, authentication: new Authentication({ ...parts, verify: null }) })
  const services = [plainService(consoleRoutes(folder))]
  const server = await startHttpServer({ address: { host: '127.0.0.1', port: 0 }, gate, services, certificates: null })
  t.after(() => server.close())
  const get = async (path: string, encodings = 'identity') => {
    const [response] = await once(request({ ...server.address, path, headers: { 'accept-encoding': encodings } }).end(), 'response')
    const rawPayload = await buffer(response)
    return { statusCode: response.statusCode, headers: response.headers, rawPayload, body: rawPayload.toString() }
  }

  const missing = await get('/')
  assert.equal(missing.statusCode, 503)
  assert.match(missing.body, /npm run build:console/)

  execFileSync(process.execPath, [join(root, 'scripts', 'build-console.js'), folder])
  const page = await get('/')
  assert.equal(page.headers['cache-control'], 'no-cache')
  assert.match(String(page.headers['content-security-policy']), /^default-src 'none'; /)
  assert.doesNotMatch(String(page.headers['content-security-policy']), /unsafe|\*|data:/)

  const script = `/${/src="([^"]+)"/.exec(page.body)![1]}`
  const plain = await get(script)
  assert.match(String(plain.headers['cache-control']), /immutable/)
  assert.deepEqual(brotliDecompressSync((await get(script, 'gzip, br')).rawPayload), plain.rawPayload)
  assert.deepEqual(gunzipSync((await get(script, 'br;q=0, GZIP;q=0.5')).rawPayload), plain.rawPayload)

  // Without TLS, browsers accept only gzip.
  let bytes = 0
  for (const name of (await readdir(folder)).filter(entry => /\.(?:html|js|css|svg|woff2)$/.test(entry))) {
    bytes += (await get(`/console/${name}`, 'gzip')).rawPayload.length
  }
  assert.ok(bytes > 100_000 && bytes <= 300_000, `${bytes} bytes`)

  assert.match((await get('/console/licenses.txt')).body, /===== react /)
  for (const path of ['/console/..%2F..%2Fpackage.json', '/console/index.html.gz', '/console/constructor']) {
    assert.equal((await get(path)).statusCode, 404, path)
  }
})
