import assert from 'node:assert/strict'
import { test } from 'node:test'
import { loadConfig } from '../../src/config/load.ts'
import { processFlags } from '../../src/config/process-flags.ts'

function flagsOf(index: number, flags: Record<string, string>): string {
  return processFlags(loadConfig({ flags: { '--processes': '4', ...flags }, environment: {} }).config, index).join(' ')
}

test('each process has the next node id and the next ports', () => {
  assert.equal(flagsOf(3, {}), '--processes 1 --node-id 3 --listen 127.0.0.1:9095 --http 127.0.0.1:9647')
  const flags = { '--node-id': '100', '--listen': '[::]:0', '--advertise': 'kafka:19092', '--http': 'off' }
  assert.equal(flagsOf(1, flags), '--processes 1 --node-id 101 --listen [::]:0 --advertise kafka:19093')
})

test('listeners on neighbouring ports do not collide', () => {
  const flags = { '--listeners': 'PLAINTEXT://localhost:9092,SASL_PLAINTEXT://:9093', '--advertised-listeners': 'SASL_PLAINTEXT://k:9093' }
  assert.match(
    flagsOf(1, flags),
    /PLAINTEXT:\/\/localhost:9094,SASL_PLAINTEXT:\/\/0.0.0.0:9095 --advertised-listeners SASL_PLAINTEXT:\/\/k:9095/,
  )
})

test('processes cannot share a store in memory', () => {
  assert.throws(() => flagsOf(0, { '--store': 'memory:' }), /cannot share/)
})
