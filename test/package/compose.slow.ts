/** The compose files, without a container engine. */
import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { cpSync, existsSync, readFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { after, test } from 'node:test'
import { parse } from 'yaml'
import { listenersOf } from '../../src/config/listeners.ts'
import { loadConfig } from '../../src/config/load.ts'
import { findMinio } from '../../scripts/minio.ts'
import { Reader } from '../guides/reader.ts'
import { useTrial } from '../guides/walks/minio.ts'
import { noDeltaReaders } from '../support/delta-reader.ts'
import { root } from '../support/source-scan.ts'
import { unless } from '../support/tools.ts'
import { run, scratch } from './support.ts'

const read = (path: string): string => readFileSync(join(root, path), 'utf8')
const imageEnv = Object.fromEntries(Array.from(read('Dockerfile').matchAll(/(BAYOU_\w+)=(\S+)/g), ([, name, value]) => [name, value]))
const conda = spawnSync(join(root, 'test', 'support', 'conda.sh'), ['compose', 'docker-compose'], { encoding: 'utf8' })
const noTools = unless(conda.status === 0 && spawnSync('promtool', ['--version']).status === 0, 'needs docker-compose and promtool')

test('the compose file is valid, and so is what it passes to the broker, Prometheus and Grafana', { skip: noTools }, async () => {
  const { stdout, stderr } = await run(join(conda.stdout.trim(), 'docker-compose'), ['config', '--format', 'json'], { cwd: root })
  assert.equal(stderr, '')
  const { services } = JSON.parse(stdout)
  const folder = scratch(after)
  for (const [name, { ports, volumes = [] }] of Object.entries(services)) {
    for (const port of ports) assert.equal(port.host_ip, '127.0.0.1')
    for (const { type, source, target } of volumes) if (type === 'bind') cpSync(source, join(folder, name, target))
  }

  const { config } = loadConfig({ flags: {}, environment: { ...imageEnv, ...services.bayou.environment } })
  assert.equal(config.store, 's3://bayou/data')
  assert.equal(config['store.s3.advertised.endpoint'], `http://127.0.0.1:${services.s3.ports[0].published}`)
  assert.deepEqual(
    listenersOf(config).map(({ address, advertised }) => [address.port, advertised]),
    [
      [9092, { host: '127.0.0.1', port: 9092 }],
      [19092, { host: 'bayou', port: 19092 }],
    ],
  )

  const checked = await run('promtool', ['check', 'config', join(folder, 'prometheus/etc/prometheus/prometheus.yml')])
  assert.match(checked.stdout, /[1-9]\d* rules found/)
  const [{ job_name: job }] = parse(read('examples/compose/prometheus.yaml')).scrape_configs
  assert.ok(read('helm/bayou/files/alerts.yaml').includes(`job="${job}"`))
  const { providers } = parse(readFileSync(join(folder, 'grafana/etc/grafana/provisioning/dashboards/bayou.yaml'), 'utf8'))
  const home = services.grafana.environment.GF_DASHBOARDS_DEFAULT_HOME_DASHBOARD_PATH
  assert.equal(dirname(home), providers[0].options.path)
  assert.ok(existsSync(join(folder, 'grafana', home)))
})

const skip = noTools || noDeltaReaders || unless(findMinio() !== null, 'MinIO is not built: npm run minio -- --build-only')

test('the services of MINIO.md work together, as processes with their commands and variables', { skip }, async t => {
  const programs = [process.execPath, findMinio()!, process.env['BAYOU_PYTHON']!].map(path => dirname(path))
  const reader = await Reader.open('docs/MINIO.md', scratch(after), { PATH: [...programs, process.env['PATH']].join(':') })
  t.after(() => reader.close())
  const [, files] = /^docker compose (.*) up --build$/m.exec(reader.text('docker compose'))!
  const flags = [...files!.split(' '), 'config', '--format', 'json']
  const { s3, bayou } = JSON.parse((await run(join(conda.stdout.trim(), 'docker-compose'), flags, { cwd: root })).stdout).services
  assert.partialDeepStrictEqual(s3.ports, [{ host_ip: '127.0.0.1', published: '9000', target: 7070 }])
  assert.equal(bayou.environment.BAYOU_STORE_S3_ADVERTISED_ENDPOINT, 'http://127.0.0.1:9000')
  assert.deepEqual(
    s3.volumes.map(({ source, target }) => [source, target]),
    [['minio-data', '/data']],
  )

  const onLoopback = (text: string): string =>
    text.replaceAll(/(?:0\.0\.0\.0|127\.0\.0\.1|s3|bayou):(\d+)/g, (_, port) => `127.0.0.1:${{ 7070: 9000, 19092: 9093 }[port] ?? port}`)
  const shell = (words: string[], variables = {}): string =>
    onLoopback(['env', ...Object.entries(variables).map(pair => pair.join('=')), ...words].map(word => `'${word}'`).join(' '))
  reader.beside(shell(s3.entrypoint, s3.environment).replaceAll('/data', `${reader.folder}/data`))
  await reader.sh(shell(s3.healthcheck.test.slice(1)), { soon: /^/ })
  reader.beside(shell(['node', 'bin/bayou.js', 'serve'], bayou.environment))
  await useTrial(reader)
})
