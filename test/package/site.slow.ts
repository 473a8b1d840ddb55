/** `npm run docs:site`, whose generator fails on broken links and anchors, and the result in Chromium. */
import assert from 'node:assert/strict'
import { globSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { after, before, describe, test } from 'node:test'
import type { TestContext } from 'node:test'
import type { Browser, Page } from 'playwright-core'
import { freePort } from '../../scripts/minio.ts'
import { launch, needsBrowser } from '../console/browser.ts'
import { eventually } from '../support/broker.ts'
import { startDaemon, whileRunning } from '../support/daemon.ts'
import type { Daemon } from '../support/daemon.ts'
import { root } from '../support/source-scan.ts'
import { run, userEnv } from './support.ts'

const read = (path: string): string => readFileSync(join(root, path), 'utf8')
const pages = globSync('docs/*.md', { cwd: root, exclude: ['docs/README.md'] })
const routeOf = (page: string): string => `/${page.replace(/\.md$/, '')}`

/** What users search for, with the page that they need. */
const questions = {
  minio: 'MINIO',
  uninstall: 'GETTING-STARTED',
  lag: 'TROUBLESHOOTING',
  install: 'GETTING-STARTED',
  helm: 'KUBERNETES',
  kafkajs: 'KAFKAJS',
  prometheus: 'MONITORING',
  retention: 'CONCEPTS',
  backup: 'DISASTER-RECOVERY',
  rollback: 'UPGRADING',
  GDPR: 'ERASE',
  CDC: 'CDC',
  TLS: 'SECURITY',
  cost: 'STORES',
  avro: 'SCHEMAS',
  iceberg: 'CATALOGS',
  memory: 'PRODUCTION',
  'cannot connect': 'TROUBLESHOOTING',
  'migrate from kafka': 'MIGRATION',
  'exactly once': 'GROUPS',
}

describe('the site', needsBrowser, () => {
  let origin: string
  let server: Daemon
  let browser: Browser

  before(async () => {
    await run('npm', ['run', 'docs:site'], { cwd: root, env: { ...userEnv, SITE_URL: undefined, npm_config_prefer_offline: 'true' } })
    const port = await freePort()
    origin = `http://127.0.0.1:${port}`
    // A plain server of files, as a host of static sites is.
    const serve = ['python3', '-m', 'http.server', '--bind', '127.0.0.1', '--directory', join(root, 'site', 'build'), String(port)]
    server = startDaemon(serve, { PATH: process.env['PATH']! })
    const answer = eventually('the server', () => fetch(origin, { method: 'HEAD' }).catch(() => null))
    await whileRunning([server], answer)
    browser = await launch()
  })
  after(() => Promise.all([browser?.close(), server?.kill()]))

  /** The test fails if the page throws or asks another host, which the request does not reach. */
  async function open(t: TestContext, path: string): Promise<Page> {
    const context = await browser.newContext({ viewport: { width: 1280, height: 800 } })
    context.setDefaultTimeout(120_000)
    const faults: string[] = []
    await context.route(
      url => url.origin !== origin,
      route => {
        faults.push(`a request to ${route.request().url()}`)
        return route.abort()
      },
    )
    const page = await context.newPage()
    page.on('pageerror', error => faults.push(error.message))
    t.after(async () => {
      await context.close()
      assert.deepEqual(faults, [])
    })
    await page.goto(origin + path)
    await page.locator('html[data-has-hydrated=true]').waitFor()
    return page
  }

  test('navigation and search have each page', async t => {
    const page = await open(t, '/docs/')
    const listed = await page.locator('.theme-doc-sidebar-menu a').evaluateAll(links => links.map(link => link.getAttribute('href')))
    const index = read('site/build/search-index.json')
    assert.ok(pages.length > 0)
    for (const file of pages) {
      assert.ok(listed.includes(routeOf(file)), `${file} in site/sidebars.js`)
      assert.ok(index.includes(`"u":"${routeOf(file)}"`), `${file} in the search`)
      assert.match(read(`site/build${routeOf(file)}/index.html`), /<h1/)
    }
  })

  async function search(page: Page, query: string): Promise<string[]> {
    await page.goto(`${origin}/search/?${query}`)
    const results = page.locator('article h2 a')
    await results.first().waitFor()
    return await results.evaluateAll(links => links.map(link => new URL(link.href).pathname))
  }

  test('each question has its page among the first three results, and the guides come without internals', async t => {
    const page = await open(t, '/docs/')
    const missed: string[] = []
    for (const [words, name] of Object.entries(questions)) {
      const found = await search(page, `q=${encodeURIComponent(words)}`)
      const isGood = found.slice(0, 3).includes(`/docs/${name}`) && !found.some(path => /^\/(bench|docs\/internals)/.test(path))
      if (!isGood) missed.push(`${words}: ${found.slice(0, 5).join(' ')}`)
    }
    assert.deepEqual(missed, [])
    assert.match((await search(page, 'q=lane&ctx=docs/internals'))[0], /^\/docs\/internals\//)
  })

  test('a linked file outside of docs/ is a part of the site', () => {
    const [link] = /\/assets\/files\/values-\w+\.yaml/.exec(read('site/build/docs/KUBERNETES/index.html')) ?? assert.fail('no link')
    assert.equal(read(`site/build${link}`), read('helm/bayou/values.yaml'))
  })
})
