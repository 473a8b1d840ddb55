/** The routes that read and write records. */
import type { Checked } from '../../../contract/routes.ts'
import type { Context } from '../../../calls/context.ts'
import { followRecords } from './follow.ts'
import { readPage } from './page.ts'
import { produceRecords } from './produce.ts'
import { jsonOf } from '../../../display/record-json.ts'
import { searchRecords } from './search.ts'

const FOLLOW = 'GET /topics/:topic/records/follow'

export const recordOperations = {
  'GET /topics/:topic/records': readPage,
  [FOLLOW]: (input: Checked<typeof FOLLOW>, context: Context) => followRecords(input, context, jsonOf),
  'GET /topics/:topic/records/search': searchRecords,
  'POST /topics/:topic/records': produceRecords,
}
