/** The manual's configuration of nginx, in front of four servers that answer as the hosts of MinIO do. */
import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import { join } from 'node:path'
import { test } from 'node:test'
import { freePort } from '../../scripts/minio.ts'
import { eventually } from '../support/broker.ts'
import { folderWith } from '../support/certificates.ts'
import { unless } from '../support/tools.ts'

const program = '/usr/sbin/nginx'
const skip = unless(existsSync(program), 'nginx is not installed')

test('a host that has not joined passes its health check, but another one gets the request', { skip }, async t => {
  let site = readFileSync(join(import.meta.dirname, '../../examples/minio-nginx/minio.conf'), 'utf8')
  const served = new Set<number>()
  for (const host of [1, 2, 3, 4]) {
    const server = createServer(({ url }, response) => {
      if (url === '/minio/health/live') return void response.writeHead(200, host === 2 ? { 'x-minio-server-status': 'offline' } : {}).end()
      served.add(host)
      response.writeHead(host === 2 ? 503 : 200).end()
    })
    await once(server.listen(0, '127.0.0.1'), 'listening')
    t.after(() => server.close().closeAllConnections())
    site = site.replaceAll(`minio${host}:9000`, `127.0.0.1:${server.address().port}`)
  }
  const [folder, address] = [await folderWith(t, {}), `127.0.0.1:${await freePort()}`]
  const temporary = ['client_body', 'proxy', 'fastcgi', 'uwsgi', 'scgi'].map(kind => `${kind}_temp_path ${kind};`).join(' ')
  const http = `access_log off; ${temporary}\n${site.replace('listen 9000', `listen ${address}`)}`
  writeFileSync(join(folder, 'nginx.conf'), `daemon off; master_process off; pid nginx.pid; events {} http { ${http} }`)
  const nginx = spawn(program, ['-p', folder, '-e', 'stderr', '-c', join(folder, 'nginx.conf')], { stdio: 'inherit' })
  t.after(() => nginx.kill('SIGKILL'))

  const put = async (): Promise<number> => (await fetch(`http://${address}/lake/key`, { method: 'PUT', body: 'x' })).status
  await eventually('nginx', () => put().catch(() => null), 20_000)
  for (let i = 0; i < 12; i++) assert.equal(await put(), 200)
  assert.deepEqual(
    [...served].sort((a, b) => a - b),
    [1, 3, 4],
  )
})
