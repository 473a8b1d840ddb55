/** Checks who can reach what in the pods of the reference deployment. */
import { runWalk } from './run-walk.ts'

await runWalk('pod-access')
