/** Runs docs/TABLE-ACCESS.md in the reference deployment. It needs Linux and root. */
import { runWalk } from './run-walk.ts'

await runWalk('table-access')
