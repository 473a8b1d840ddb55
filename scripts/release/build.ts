/** Builds the files of a release from an export of the commit, so that ignored files and the checkout's packages cannot get into them. */
import { execFileSync, spawnSync } from 'node:child_process'
import { createHash } from 'node:crypto'
import { mkdirSync, readFileSync, renameSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { withRuntimes } from './materials.ts'
import type { Materials } from './materials.ts'
import { withRepository } from './repository.ts'

export interface BuildOptions {
  readonly repository: string
  readonly version: string
  /** An empty folder. */
  readonly work: string
  /** Replaces the base image of the Dockerfile. */
  readonly base: string | undefined
  /** The name of the image without its tag. The chart gets it as its default. */
  readonly imageName: string
}

export function filesOf(version: string): Readonly<Record<'tarball' | 'image' | 'chart' | 'materials' | 'checksums', string>> {
  return {
    tarball: `bayou-${version}.tgz`,
    image: `bayou-${version}-linux-${process.arch === 'x64' ? 'amd64' : process.arch}.oci.tar`,
    chart: `bayou-chart-${version}.tgz`,
    materials: `bayou-${version}.cdx.json`,
    checksums: 'SHA256SUMS',
  }
}

/** Returns the folder with the files. */
export function build({ repository, version, work, base, imageName }: BuildOptions): string {
  const { checksums, ...files } = filesOf(version)
  // npm names the subject of a bill of materials after its folder.
  const source = join(work, 'bayou')
  const out = join(work, 'release')
  for (const folder of [source, out]) mkdirSync(folder)
  const run = (program: string, ...args: string[]): void => {
    console.log(`\n$ ${program} ${args.join(' ')}`)
    const { status, signal, error } = spawnSync(program, args, { cwd: source, stdio: 'inherit' })
    if (status !== 0) throw new Error(`${program} failed (${error?.message ?? signal ?? `exit code ${status}`}). Its output is above.`)
  }

  const commit = execFileSync('git', ['rev-parse', 'HEAD'], { cwd: repository, encoding: 'utf8' }).trim()
  run('git', '-C', repository, 'archive', '--output', join(work, 'source.tar'), commit)
  run('tar', '-xf', join(work, 'source.tar'))

  const values = join(source, 'helm', 'bayou', 'values.yaml')
  writeFileSync(values, readFileSync(values, 'utf8').replace(/^( +repository:) bayou$/m, `$1 ${imageName}`))
  // Helm's package has the same file name as npm's tarball.
  run('helm', 'package', 'helm/bayou', '--destination', work)
  renameSync(join(work, files.tarball), join(out, files.chart))

  const image = `${imageName}:${version}`
  const baseFlags = base === undefined ? [] : ['--build-arg', `BASE=${base}`]
  run('buildah', 'build', '--format', 'oci', '--label', `org.opencontainers.image.revision=${commit}`, ...baseFlags, '--tag', image, '.')
  run('buildah', 'push', image, `oci-archive:${join(out, files.image)}:${image}`)

  const manifest = join(source, 'package.json')
  writeFileSync(manifest, withRepository(readFileSync(manifest, 'utf8'), process.env))
  run('npm', 'ci', '--ignore-scripts', '--include', 'dev')
  run('npm', 'pack', '--ignore-scripts=false', '--pack-destination', out)

  // With the development dependencies, which npm marks as such, because the console's bundle contains some of them.
  const sbom = ['sbom', '--sbom-format', 'cyclonedx', '--sbom-type', 'application', '--package-lock-only', '--include', 'dev']
  const packages = JSON.parse(execFileSync('npm', sbom, { cwd: source, encoding: 'utf8', maxBuffer: 2 ** 26 })) as Materials
  const materials = withRuntimes(packages, readFileSync(join(source, 'Dockerfile'), 'utf8'))
  writeFileSync(join(out, files.materials), JSON.stringify(materials, null, 2))

  const sums = Object.values(files).map(name => `${sha256(readFileSync(join(out, name)))}  ${name}\n`)
  writeFileSync(join(out, checksums), sums.join(''))
  return out
}

function sha256(content: Buffer): string {
  return createHash('sha256').update(content).digest('hex')
}
