/** The schema ids of keys count as one only in a table whose last upsert has treated them so. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { withKeyIdsInForce } from '../../storage/current/key-ids.ts'
import { appIds } from '../../storage/current/table-format.ts'

test('after an upsert that has compared keys with their ids, the ids no longer count as one', () => {
  const keyIds = { 1: 1, 2: 1 }
  const factsAt = (keyedEnds: number) =>
    withKeyIdsInForce({ keyIds }, new Map(Object.entries({ [appIds.ends]: 5, [appIds.keyedEnds]: keyedEnds })))
  assert.deepEqual(factsAt(5), { keyIds })
  assert.deepEqual(factsAt(4), { keyIds: undefined, comparedKeyIds: keyIds })
})
