/** fast-check with the seed of the run. By itself it would take a new one from the clock. */
import { configureGlobal } from 'fast-check'
import { firstSeed } from './seeds.ts'

configureGlobal({ seed: firstSeed })

export * from 'fast-check'
