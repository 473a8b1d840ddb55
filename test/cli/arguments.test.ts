/** No value of an option is dropped, and with `--json` every error is JSON. No command reaches a broker. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { bayou, fails } from './support.ts'

test('a second value is refused unless the option takes all values', async () => {
  for (const line of [
    'consume a -p 1 --partition 2',
    'topics list --broker a:1 --bootstrap-server b:1',
    'offsets a --http a:1 --url b:1',
    'groups reset g --topic a --topic b --to 0',
    'produce a --columns a --columns a,b',
    'config --super-users User:a --super-users User:b',
  ])
    await fails(bayou({}, line), 2, /was given twice/)
  await fails(bayou({}, 'topics alter a -c retention.ms=1 -c retention.ms=2'), 2, /retention\.ms already has another value/)
  await fails(bayou({}, 'link alter a --applications b --applications c --unknown'), 2, /unknown option/)
  assert.match((await bayou({}, 'config --node-id 1 --node-id 7')).out, /^node\.id +7 /m)
})

test('with --json, errors in arguments and settings are JSON', async () => {
  for (const line of [
    'consume a --from never',
    'consume',
    'topics list --unknown',
    'topics unknown',
    'unknown',
    'config --node-id x',
    'context use none',
  ]) {
    const { code, out, error } = await bayou({}, `${line} --json`)
    assert.deepEqual([code, out, JSON.parse(error).code], [2, '', 'INVALID_INPUT'], line)
  }
})
