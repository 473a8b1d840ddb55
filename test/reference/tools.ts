/** Finds, installs and builds the programs of a deployment. That happens outside of the sandbox, which reaches no registry. */
import { execFileSync, spawnSync } from 'node:child_process'
import { dirname, join } from 'node:path'
import { buildMinio } from '../../scripts/minio.ts'
import { classPath } from '../conformance/java-client.ts'
import { root } from '../support/source-scan.ts'
import type { Library } from './workloads.ts'

export interface Programs {
  readonly helm: string
  readonly minio: string
  readonly mc: string
  readonly python: string
}

export interface Tools extends Programs {
  /** The commands of the programs in clients/. */
  readonly clients: Readonly<Record<Library, readonly string[]>>
}

const outputOf = (script: string, ...args: string[]): string => execFileSync(join(root, script), args, { encoding: 'utf8' }).trim()
const source = (name: string): string => join(import.meta.dirname, 'clients', name)

export async function findPrograms(): Promise<Programs> {
  const missing = ['ip', 'tc', 'nft', 'prometheus', 'javac'].filter(name => spawnSync('sh', ['-c', `command -v ${name}`]).status !== 0)
  if (missing.length > 0) throw new Error(`${missing.join(', ')} not found: run .ci/run install`)
  return {
    helm: outputOf('test/helm/helm.sh'),
    minio: await buildMinio(console.log),
    mc: join(outputOf('test/support/conda.sh', 'mc', 'minio-client'), 'mc'),
    python: outputOf('test/support/delta-python.sh'),
  }
}

/** The whole environment of a sandbox. */
export function sandboxVariables({ helm }: Programs): NodeJS.ProcessEnv {
  return {
    PATH: `${dirname(process.execPath)}:${process.env['PATH']}`,
    NODE_COMPILE_CACHE: process.env['NODE_COMPILE_CACHE'] ?? join(root, 'node_modules/.cache/test'),
    BAYOU_TEST_HELM: helm,
    AWS_EC2_METADATA_DISABLED: 'true',
  }
}

/** Compiles into `folder`. */
export async function prepareTools(folder: string): Promise<Tools> {
  const programs = await findPrograms()
  const jars = classPath(outputOf('scripts/fetch-kafka-clients.sh'))
  const lean = ['-XX:TieredStopAtLevel=1', '-XX:+UseSerialGC', '-XX:-UsePerfData', '-Xmx256m']
  execFileSync('javac', [...lean.map(flag => `-J${flag}`), '-d', folder, '-cp', jars, source('Clients.java')])
  const kafkajs = [process.execPath, '--no-warnings', source('kafkajs.ts')]
  return {
    ...programs,
    clients: {
      kafkajs,
      'guarded-kafkajs': [...kafkajs, '--guarded'],
      librdkafka: [programs.python, source('librdkafka.py')],
      java: ['java', ...lean, '-cp', `${jars}:${folder}`, 'Clients'],
    },
  }
}
