/** The stores of the last release and of two early ones open whole. other-stores.slow.ts has the rest. */
import { describeStore, usualReleases } from './stores.ts'

for (const release of usualReleases) describeStore(release)
