/** For the S3 servers that scripts and tests start on this machine. */
import { realEnv } from '../src/runtime/real-env.ts'
import { HttpPool } from '../storage/objects/http/http-pool.ts'
import { Patience } from '../storage/objects/http/patience.ts'
import { S3Signer } from '../storage/objects/s3/signer.ts'

export const bucket = 'bayou'
export const credentials = { accessKeyId: 'bayou', secretAccessKey: 'bayou-secret' }
const region = 'us-east-1'

export type S3Variables = Readonly<Record<'AWS_ENDPOINT_URL' | 'AWS_REGION' | 'AWS_ACCESS_KEY_ID' | 'AWS_SECRET_ACCESS_KEY', string>>

export function variablesFor(endpoint: string): S3Variables {
  const { accessKeyId, secretAccessKey } = credentials
  return { AWS_ENDPOINT_URL: endpoint, AWS_REGION: region, AWS_ACCESS_KEY_ID: accessKeyId, AWS_SECRET_ACCESS_KEY: secretAccessKey }
}

/** Creates the bucket unless it is there, as soon as the server answers. `ended` returns the output of a server that has ended, else null. */
export async function createBucket(endpoint: string, ended: () => string | null, withinMs = 60_000): Promise<void> {
  const { clock } = realEnv
  const pool = new HttpPool({ origin: endpoint, clock, connectionsMax: 1, patience: new Patience(5000) })
  const signer = new S3Signer({ host: new URL(endpoint).host, region, service: 's3', clock })
  try {
    for (const untilMs = clock.monotonic() + withinMs; ; await clock.sleep(50)) {
      if (ended() !== null) throw new Error(`the server ended at once:\n${ended()}`)
      // 200: created; 409: it was there. A server that is still starting answers 503 or refuses the connection.
      const signed = await signer.sign({ method: 'PUT', path: `/${bucket}` }, credentials)
      const response = await pool.request({ method: 'PUT', ...signed, body: [] }).catch(() => null)
      if (response?.status === 200 || response?.status === 409) return
      if (clock.monotonic() > untilMs) throw new Error(`the server at ${endpoint} did not get ready (last status ${response?.status})`)
    }
  } finally {
    pool.close()
  }
}
