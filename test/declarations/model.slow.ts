/** The same files lead to the same cluster, whatever came first. BAYOU_TEST_DECLARATION_SEEDS=1-200 plays more seeds, and TRACE=1 prints the logs. */
import { test } from 'node:test'
import { Play } from './model/play.ts'
import { Site } from './model/site.ts'
import { newFolder } from './support.ts'

const [firstSeed = 1, lastSeed = 8] = process.env['BAYOU_TEST_DECLARATION_SEEDS']?.split('-').map(Number) ?? []
const trace = process.env['TRACE'] === undefined ? undefined : (line: string) => void process.stderr.write(`${line}\n`)

for (let seed = firstSeed; seed <= lastSeed; seed++)
  test(`seed ${seed} ends as declared, or with a finding`, async t => {
    const site = new Site(seed, newFolder(t), trace)
    const play = new Play(site, seed)
    await site.run(async () => {
      try {
        await play.run()
      } catch (error) {
        for (const line of play.played) t.diagnostic(line)
        throw error
      } finally {
        await site.cluster.end()
      }
    })
  })
