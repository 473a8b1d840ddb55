/** fast-check with the seed of the run. By itself it would take a new one from the clock. */
import * as fc from 'fast-check'
import { firstSeed } from './seeds.ts'

fc.configureGlobal({ seed: firstSeed })

export { fc }
