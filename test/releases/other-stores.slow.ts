/** The stores that stores.slow.ts leaves out open whole. */
import { releases } from './releases.ts'
import { describeStore, usualReleases } from './stores.ts'

for (const release of releases) if (!usualReleases.includes(release)) describeStore(release)
