/** As test/storage/maintenance/foreign-updates.slow.ts, for values that release 0.10.0 has left without a column. */
import { auto, testUpdates, twoColumns } from '../storage/maintenance/foreign-updates.ts'
import { releaseNamed } from './releases.ts'

testUpdates(releaseNamed('0.10.0'), {
  quoted: {
    name: 'a number in quotes for which 0.10.0 had no column',
    isOld: true,
    configs: twoColumns,
    flushes: [['{"id":0,"n":1}', '{"id":1,"n":"5","note":"x"}', '{"id":2,"n":2}']],
  },
  local: {
    name: 'a local time that 0.10.0 took for a text',
    isOld: true,
    configs: auto,
    flushes: [
      [
        '{"id":0,"at":"2026-03-01T12:00:00.1234567Z"}',
        String.raw`{"id":1,"at":"2026-03-01T12:00:00.1234567","by":"O\u0027Neil"}`,
        '{"id":2,"at":"2026-03-01T12:00:00Z"}',
      ],
    ],
  },
})
