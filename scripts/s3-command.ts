/** The command line that `npm run minio` and `npm run s3` share. */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { join } from 'node:path'
import { bucket } from './s3-bucket.ts'
import type { S3Variables } from './s3-bucket.ts'

export const commonOptions = {
  port: { type: 'string', default: '9000' },
  dir: { type: 'string' },
  serve: { type: 'boolean', default: false },
} as const

export interface S3Server {
  readonly env: S3Variables
  stop(): Promise<void>
}

export function programFile(name: string): string {
  return process.platform === 'win32' ? `${name}.exe` : name
}

const signals = ['SIGINT', 'SIGTERM', 'SIGHUP'] as const

/**
 * Prints the variables of the server, and runs until a signal. With `brokerFlags`, it also runs a broker, and stops the server after
 * that. Such a server needs a process group of its own, or Ctrl-C would end it before the broker has flushed its tables.
 */
export async function runUntilStopped(server: S3Server, brokerFlags: readonly string[] | null): Promise<void> {
  for (const [name, value] of Object.entries(server.env)) console.log(`export ${name}=${value}`)
  if (brokerFlags === null) {
    console.log(`# npm start -- --store s3://${bucket}/dev`)
    await Promise.race(signals.map(signal => once(process, signal)))
  } else process.exitCode = await runBroker(server.env, brokerFlags)
  await server.stop()
}

/** Returns the exit code. The AWS variables of the shell are left out, because they could lead the broker to another store. */
async function runBroker(variables: S3Variables, flags: readonly string[]): Promise<number> {
  const inherited = Object.entries(process.env).filter(([name]) => !name.startsWith('AWS_'))
  const env = { ...Object.fromEntries(inherited), ...variables, BAYOU_STORE: `s3://${bucket}/data` }
  const command = [join(import.meta.dirname, '..', 'bin', 'bayou.js'), 'serve', ...flags]
  const broker = spawn(process.execPath, command, { env, stdio: 'inherit' })
  const forward = (signal: NodeJS.Signals): void => {
    // On Windows this would end the broker at once, and the console signals it anyway.
    if (process.platform !== 'win32') broker.kill(signal === 'SIGINT' ? signal : 'SIGTERM')
  }
  for (const signal of signals) process.on(signal, forward)
  const [code] = (await once(broker, 'exit')) as [number | null]
  return code ?? 1
}
