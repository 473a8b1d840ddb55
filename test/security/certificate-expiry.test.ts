/** A certificate that nears its end while the broker runs. */
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { test } from 'node:test'
import pino from 'pino'
import { loadConfig } from '../../src/config/load.ts'
import { RateLimiter } from '../../src/logging/logging.ts'
import { Metrics } from '../../src/metrics/metrics.ts'
import { LiveCertificates } from '../../src/security/live-certificates.ts'
import type { Clock } from '../../storage/env.ts'
import { createAuthority, folderWith } from '../support/certificates.ts'
import { realClock } from '../support/env.ts'

const HOUR_MS = 3_600_000

test('a gauge has the end of a certificate, and the log warns once on each of its last 14 days', async t => {
  const beganMs = Math.floor(Date.now() / 1000) * 1000
  const endMs = beganMs + (20 * 24 + 12) * HOUR_MS
  const { cert, key } = await (await createAuthority()).issue([{ shortName: 'CN', value: 'a' }], { notAfter: new Date(endMs) })
  const file = join(await folderWith(t, { 'tls.pem': `${key}\n${cert}\n` }), 'tls.pem')
  const { config: settings } = loadConfig({ flags: { '--ssl-keystore-location': file }, environment: {} })
  let nowMs = beganMs
  const [tasks, lines]: [(() => void)[], string[]] = [[], []]
  const schedule: Clock['schedule'] = (_, task) => {
    tasks.push(task)
    return { cancel: () => undefined }
  }
  const clock = { ...realClock, now: () => nowMs, monotonic: () => nowMs, schedule }
  const [log, metrics] = [pino({}, { write: line => lines.push(line) }), new Metrics()]
  const certificates = new LiveCertificates({
    listener: 'SSL',
    settings,
    clock,
    log,
    logLimiter: new RateLimiter(clock),
    onExpiry: metrics.server.certificateExpiry,
  })
  for (; nowMs < endMs; nowMs += HOUR_MS) tasks.pop()!()
  certificates.close()
  assert.equal(lines.filter(line => line.includes('the certificate expires soon')).length, 14)
  assert.ok((await metrics.registry.metrics()).includes(`bayou_certificate_expiry_timestamp_seconds{listener="SSL"} ${endMs / 1000}\n`))
})
