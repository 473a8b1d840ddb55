/**
 * `npm run release` in a tagged clone, and the image that it builds, run by buildah in a chroot. No registry of images is asked: the base
 * image is a stand-in. docs/internals/RELEASING.md says what this does not prove.
 */
import assert from 'node:assert/strict'
import { spawn, spawnSync } from 'node:child_process'
import { randomInt } from 'node:crypto'
import { once } from 'node:events'
import { chownSync, existsSync, mkdirSync, readFileSync, readdirSync, realpathSync, writeFileSync } from 'node:fs'
import { delimiter, dirname, join } from 'node:path'
import { after, before, describe, test } from 'node:test'
import { startMinio } from '../../scripts/minio.ts'
import { filesOf } from '../../scripts/release/build.ts'
import { helm, noHelm, renderChart } from '../helm/rendered.ts'
import { eventually } from '../support/broker.ts'
import { root } from '../support/source-scan.ts'
import { unless } from '../support/tools.ts'
import { checkConsole, checkMainJob, git, produce, run, scratch, taggedClone, userEnv, version } from './support.ts'

const debian = spawnSync(join(root, 'test', 'package', 'base-image.sh'), { encoding: 'utf8' })
const skip = noHelm || unless(debian.status === 0, `no stand-in for the base image: ${debian.stderr}`)

const read = (path: string): string => readFileSync(join(root, path), 'utf8')
const folder = scratch(after)
const clone = join(folder, 'clone')
const files = filesOf(version)
const registry = 'localhost:5000/team'
const released = (name: string): string => join(clone, 'release', name)
const env = {
  ...userEnv,
  PATH: [dirname(process.execPath), dirname(helm), userEnv['PATH']].join(delimiter),
  npm_config_prefer_offline: 'true',
  BUILDAH_ISOLATION: 'chroot',
  CONTAINERS_STORAGE_CONF: join(folder, 'storage.conf'),
}
const output = async (program: string, args: string[], cwd = folder): Promise<string> =>
  (await run(program, args, { cwd, env, maxBuffer: 2 ** 26 })).stdout.trim()
const buildah = (...args: string[]): Promise<string> => output('buildah', args)

/** Returns the name of an image with Debian, the project's Node, and this machine's npm with its registry and certificates. */
async function standIn(): Promise<string> {
  const container = await buildah('from', 'scratch')
  await buildah('add', container, debian.stdout.trim(), '/')
  await buildah('copy', container, process.execPath, '/usr/local/bin/node')
  const npm = dirname(dirname(realpathSync(await output('which', ['npm']))))
  await buildah('copy', container, npm, '/usr/local/lib/node_modules/npm')
  await buildah('run', container, '--', 'ln', '-s', '../lib/node_modules/npm/bin/npm-cli.js', '/usr/local/bin/npm')
  // In the folder of npm, so that the Dockerfile removes them with it.
  const certificates = '/usr/local/lib/node_modules/npm/certificates.crt'
  await buildah('copy', container, '/etc/ssl/certs/ca-certificates.crt', certificates)
  writeFileSync(join(folder, 'npmrc'), `registry=${await output('npm', ['config', 'get', 'registry'])}\ncafile=${certificates}\n`)
  await buildah('copy', container, join(folder, 'npmrc'), '/usr/local/lib/node_modules/npm/npmrc')
  await buildah('config', '--env', 'PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin', container)
  await buildah('commit', '--rm', container, 'localhost/stand-in')
  return 'localhost/stand-in'
}

/** Returns a new folder that the image's user owns. */
function volume(name: string): string {
  const path = join(folder, name)
  mkdirSync(path)
  chownSync(path, 65532, 65532)
  return path
}

describe('a release', { skip }, () => {
  let printed: string
  let container: string
  let image: { Entrypoint: string[]; Volumes: object; Labels: Record<string, string> }
  /** The arguments of buildah that run a command in the image, as its user. */
  const inImage = (flags: string[], command: readonly string[]): string[] => [
    'run',
    '--cap-drop=all',
    ...flags,
    container,
    '--',
    ...command,
  ]

  before(async () => {
    writeFileSync(env.CONTAINERS_STORAGE_CONF, `[storage]\ndriver = "vfs"\ngraphroot = "${folder}/images"\nrunroot = "${folder}/run"\n`)
    await taggedClone(clone)
    writeFileSync(join(clone, 'docs', 'ignored.log'), '')
    printed = await output('npm', ['run', 'release', '--', '--registry', registry, '--base', await standIn()], clone)
    // What runs is the file of the release, not the image that the build has left.
    await buildah('rmi', '--all')
    container = await buildah('from', '--quiet', `oci-archive:${released(files.image)}`)
    image = JSON.parse(await buildah('inspect', container)).OCIv1.config
    // Buildah 1.28 sometimes mounts a volume of its own at such a path, in place of the one that a test names.
    for (const path of Object.keys(image.Volumes)) await buildah('config', '--volume', `${path}-`, container)
  })

  test('has five files with checksums, and ends with the commands that publish them', async () => {
    assert.deepEqual(readdirSync(released('')).sort(), Object.values(files).sort())
    assert.equal((await output('sha256sum', ['--check', files.checksums], released(''))).match(/: OK$/gm)?.length, 4)
    const commands = printed.slice(printed.indexOf('Nothing was pushed'))
    for (const name of [files.tarball, files.image, files.chart]) assert.ok(commands.includes(`release/${name}`), commands)
    assert.equal((await git(clone, 'status', '--porcelain')).stdout, '')
  })

  test('the tarball has the built broker and console, and no ignored file', async () => {
    const paths = (await output('tar', ['-tzf', released(files.tarball)])).split('\n')
    for (const path of ['dist/src/main.js', 'dist/console/index.html', 'dist/index.d.ts'])
      assert.ok(paths.includes(`package/${path}`), path)
    assert.ok(!paths.includes('package/docs/ignored.log'))
  })

  test('the bill of materials has each package of the image and of the console', async () => {
    const { bomFormat, metadata, components } = JSON.parse(readFileSync(released(files.materials), 'utf8'))
    assert.deepEqual([bomFormat, metadata.component.name, metadata.component.version], ['CycloneDX', 'bayou', version])
    const listed = new Set(components.map(component => component['bom-ref']))
    const inside = (path: string): Promise<string> => buildah(...inImage([], ['cat', path]))
    const installed = Object.entries(JSON.parse(await inside('node_modules/.package-lock.json')).packages).map(
      ([path, entry]) => `${entry.name ?? path.split('node_modules/').at(-1)}@${entry.version}`,
    )
    const licenses = await inside('dist/console/licenses.txt')
    const bundled = Array.from(licenses.matchAll(/^===== (\S+) (\S+) =====$/gm), ([, name, number]) => `${name}@${number}`)
    assert.ok(installed.length > 50 && bundled.length > 5)
    assert.deepEqual(
      [...installed, ...bundled].filter(name => !listed.has(name)),
      [],
    )
  })

  test('the image names its commit, and has no npm; its user can write only to the volume and to temporary folders', async () => {
    assert.ok((await buildah('images', '--format', '{{.Name}}:{{.Tag}}')).includes(`${registry}/bayou:${version}`))
    assert.equal((await renderChart(released(files.chart), null)).container.image, `${registry}/bayou:${version}`)
    assert.equal(image.Labels['org.opencontainers.image.revision'], (await git(clone, 'rev-parse', 'HEAD')).stdout.trim())
    const script = 'id -u; id -g; command -v npm; find /opt /usr /etc /var/lib/bayou -writable ! -type l 2>/dev/null; true'
    assert.equal(await buildah(...inImage([], ['sh', '-c', script])), '65532\n65532\n/var/lib/bayou')
  })

  test('the docker run line of the manual serves, and writes to the volume', async () => {
    const [, line, target, args] = /^# +(docker run .* -v \S+:(\S+) bayou:\S+ (.*))$/m.exec(read('Dockerfile'))!
    assert.ok(read('docs/GETTING-STARTED.md').includes(line!))
    assert.deepEqual(Object.keys(image.Volumes), [target])
    const store = volume('data')
    const mounts = [`--volume=${store}:${target}`, `--volume=${volume('tmp')}:/tmp`]
    await checkMainJob(['buildah', ...inImage(mounts, [...image.Entrypoint, ...args!.split(' ')])], store, folder, env)
  })

  test("a pod of the packaged chart on S3 serves producers, consumers and queries, and stops by the chart's hook", async t => {
    const minio = await startMinio({ dir: join(folder, 'minio') })
    t.after(() => minio.stop())
    // The pod shares the machine's network, so it gets a loopback address of its own in place of 0.0.0.0 and its name.
    const host = `127.${randomInt(1, 255)}.${randomInt(1, 255)}.1`
    const localized = (text: string): string => text.replaceAll(/0\.0\.0\.0|[\w.-]+\.svc\.cluster\.local/g, host)
    const values = {
      store: {
        url: `s3://${minio.bucket}/pod`,
        endpoint: minio.endpoint,
        region: minio.env.AWS_REGION,
        credentials: { accessKeyId: minio.env.AWS_ACCESS_KEY_ID, secretAccessKey: minio.env.AWS_SECRET_ACCESS_KEY },
      },
      config: { 'http.api': 'write', 'sql.timeout.ms': 150_000 },
    }
    writeFileSync(join(folder, 'values.json'), JSON.stringify(values))
    const chart = await renderChart(released(files.chart), join(folder, 'values.json'))
    const { command, args, lifecycle, volumeMounts, ports, readinessProbe } = chart.container
    const { runAsUser, runAsGroup } = chart.pod.spec.securityContext as Record<string, number>
    const variables = { ...chart.environmentOf(0), ...chart.one('Secret').stringData }
    const flags = [
      `--user=${runAsUser}:${runAsGroup}`,
      ...volumeMounts.map(({ name, mountPath }) => `--volume=${volume(name)}:${mountPath}`),
      ...Object.entries(variables).map(([name, value]) => `--env=${name}=${localized(value)}`),
    ]
    for (const { name, mountPath } of volumeMounts)
      for (const [file, text] of Object.entries(chart.filesAt(mountPath))) writeFileSync(join(folder, name, file), localized(text))
    for (const [file, text] of Object.entries(chart.one('Secret').stringData)) writeFileSync(join(folder, 'store-keys', file), text)
    const addressOf = (name: string): string => `${host}:${ports.find(port => port.name === name)!.containerPort}`

    const pod = spawn('buildah', inImage(flags, [...command, ...args]), { env, stdio: ['ignore', 'pipe', 'pipe'] })
    const closed = once(pod, 'close')
    t.after(() => void pod.kill())
    let log = ''
    for (const stream of [pod.stdout, pod.stderr]) stream.on('data', chunk => (log += String(chunk)))
    await eventually('the broker', () => {
      assert.equal(pod.exitCode, null, log)
      return log.includes('"msg":"ready"')
    })
    const [, pid] = /"pid":(\d+)/.exec(log)!
    assert.match(readFileSync(`/proc/${pid}/status`, 'utf8'), /^Uid:\t65532\t[^]*^CapEff:\t0+$/m)
    const { path, port } = readinessProbe!.httpGet
    await eventually('readiness', async () => (await fetch(`http://${addressOf(port)}${path}`)).ok)

    await produce(addressOf('kafka'), 'from a pod')
    const bayou = (...words: string[]): Promise<string> => buildah(...inImage(flags, ['bayou', ...words]))
    assert.match(await bayou('consume', 'orders', '--from', 'earliest', '--count', '1', '--broker', addressOf('kafka')), /from a pod/)
    const query = { method: 'POST', headers: { 'content-type': 'application/json' }, body: '{"sql":"SELECT value FROM orders"}' }
    assert.match(await (await fetch(`http://${addressOf('http')}/api/v1/sql`, query)).text(), /"rows":\[\["from a pod"]]/)
    await checkConsole(`http://${addressOf('http')}/`)

    await buildah(...inImage(flags, lifecycle!.preStop.exec.command))
    process.kill(Number(pid), 'SIGTERM')
    assert.deepEqual(await closed, [0, null], log)
    assert.ok(existsSync(join(folder, 'minio', minio.bucket, 'pod', 'topics', 'orders', '_delta_log')))
  })
})
