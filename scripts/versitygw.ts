/**
 * An S3 server for a try on one machine: `npm run s3 [-- --port 9000 --dir DIR --serve]`. It is the Versity Gateway from the PATH; if it
 * is not there, the first run builds it with Go (about three minutes) into the cache, `~/.cache/bayou` or $BAYOU_CACHE. The server
 * listens on 127.0.0.1 alone and has the bucket `bayou`, whose objects are the files in DIR/bayou.
 */
import { execFile, spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync } from 'node:fs'
import { mkdir } from 'node:fs/promises'
import { homedir } from 'node:os'
import { delimiter, join, resolve } from 'node:path'
import { parseArgs, promisify } from 'node:util'
import { freePort } from './minio.ts'
import { createBucket, credentials, variablesFor } from './s3-bucket.ts'
import { commonOptions, programFile, runUntilStopped } from './s3-command.ts'
import type { S3Server } from './s3-command.ts'

const goModule = 'github.com/versity/versitygw/cmd/versitygw@v1.8.0'
const cache = join(process.env['BAYOU_CACHE'] ?? join(homedir(), '.cache', 'bayou'), 'versitygw')

/** The path of a binary that is there already. */
export function findVersitygw(): string | undefined {
  return [...(process.env['PATH'] ?? '').split(delimiter), cache]
    .map(folder => join(folder, programFile('versitygw')))
    .find(path => existsSync(path))
}

async function build(): Promise<string> {
  console.error(`building the server with \`go install ${goModule}\`; this takes some minutes, once`)
  try {
    await promisify(execFile)('go', ['install', goModule], { env: { ...process.env, GOBIN: cache } })
  } catch (cause) {
    throw new Error(`install versitygw (https://github.com/versity/versitygw), or Go to build it: ${(cause as Error).message}`, { cause })
  }
  return join(cache, programFile('versitygw'))
}

/** Waits until the bucket is there. With port 0 it takes a free one. */
export async function startVersitygw(dir: string, port = 0, detached = false): Promise<S3Server> {
  const program = findVersitygw() ?? (await build())
  const address = `127.0.0.1:${await freePort(port)}`
  await mkdir(dir, { recursive: true })
  const child = spawn(program, ['--quiet', '--port', address, 'posix', resolve(dir)], {
    env: { ROOT_ACCESS_KEY: credentials.accessKeyId, ROOT_SECRET_KEY: credentials.secretAccessKey },
    stdio: ['ignore', 'ignore', 'pipe'],
    detached,
  })
  const closed = once(child, 'close')
  let output = ''
  child.stderr.on('data', (chunk: Buffer) => (output = (output + chunk.toString()).slice(-4000)))
  const stopWithUs = (): void => void child.kill('SIGKILL')
  process.once('exit', stopWithUs)
  await createBucket(`http://${address}`, () => ((child.exitCode ?? child.signalCode) === null ? null : output)).catch((error: unknown) => {
    stopWithUs()
    throw error
  })
  const stop = async (): Promise<void> => {
    child.kill('SIGTERM')
    await closed
    process.removeListener('exit', stopWithUs)
  }
  return { env: variablesFor(`http://${address}`), stop }
}

async function main(): Promise<void> {
  const { values, positionals } = parseArgs({ options: commonOptions, allowPositionals: true })
  const server = await startVersitygw(values.dir ?? join(cache, 'data'), Number(values.port), values.serve)
  await runUntilStopped(server, values.serve ? positionals : null)
}

if (import.meta.main) {
  try {
    await main()
  } catch (error) {
    console.error(error instanceof Error ? error.message : String(error))
    process.exitCode = 1
  }
}
