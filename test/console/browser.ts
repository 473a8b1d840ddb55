/** Chromium on a real broker. Every page fails its test if it throws, breaks its content security policy or calls another origin. */
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { existsSync } from 'node:fs'
import { delimiter, join } from 'node:path'
import { after, before } from 'node:test'
import type { TestContext } from 'node:test'
import axe from 'axe-core'
import { chromium } from 'playwright-core'
import type { Browser, BrowserContextOptions, Locator, Page } from 'playwright-core'
import { root } from '../support/source-scan.ts'
import { unless } from '../support/tools.ts'

const program = (process.env['PATH'] ?? '')
  .split(delimiter)
  .flatMap(folder => ['chromium', 'chromium-browser', 'google-chrome'].map(name => join(folder, name)))
  .find(path => existsSync(path))

export const needsBrowser = { skip: unless(program !== undefined, 'needs chromium on the PATH') }

export function launch(): Promise<Browser> {
  const args = ['--disable-gpu', '--disable-quic', '--disable-background-networking', '--disable-component-update', '--disable-sync']
  return chromium.launch({ executablePath: program!, args })
}

/** `provider` is a second origin, to which the page may go for a sign-in. */
type Open = (t: TestContext, url: string, options?: BrowserContextOptions, provider?: string) => Promise<Page>

/** Builds the console and starts one browser for the tests of a file. Returns the function that opens a page. */
export function useBrowser(): Open {
  let browser: Browser | undefined
  before(async () => {
    execFileSync(process.execPath, [join(root, 'scripts', 'build-console.js')])
    browser = await launch()
  })
  after(() => browser?.close())
  return async (t, url, options, provider) => {
    const context = await browser!.newContext({
      viewport: { width: 1280, height: 800 },
      reducedMotion: 'reduce',
      timezoneId: 'Asia/Tokyo',
      ...options,
    })
    context.setDefaultTimeout(120_000)
    const faults: string[] = []
    const page = await context.newPage()
    page.on('pageerror', error => faults.push(error.stack ?? error.message))
    page.on('dialog', dialog => faults.push(`a script has opened a dialog: ${dialog.message()}`))
    page.on(
      'request',
      request => [new URL(url).origin, provider].includes(new URL(request.url()).origin) || faults.push(`a request to ${request.url()}`),
    )
    // Chromium logs violations of the policy as errors. It also logs each response with an error status.
    page.on('console', entry => entry.type() !== 'error' || entry.text().startsWith('Failed to load resource') || faults.push(entry.text()))
    t.after(async () => {
      await context.close()
      assert.deepEqual(faults, [])
    })
    await page.goto(url)
    return page
  }
}

/** Checks the page as it is now against the rules of axe, which include WCAG 2.1 AA. */
export async function assertAccessible(page: Page): Promise<void> {
  await page.locator('.skeleton').first().waitFor({ state: 'detached' })
  if (!(await page.evaluate<boolean>('"axe" in window'))) await page.evaluate(axe.source)
  const found = await page.evaluate<axe.Result[]>(
    'axe.run({ preload: false, resultTypes: ["violations"] }).then(result => result.violations)',
  )
  assert.deepEqual(
    found.map(({ id, nodes }) => `${page.url()} ${id}: ${nodes[0]?.html} ${nodes[0]?.failureSummary}`),
    [],
  )
}

export function button(within: Page | Locator, name: string | RegExp): Locator {
  return within.getByRole('button', { name, exact: true })
}

export function link(within: Page | Locator, name: string | RegExp): Locator {
  return within.getByRole('link', { name, exact: true })
}

export function field(within: Page | Locator, label: string | RegExp): Locator {
  return within.getByLabel(label, { exact: true })
}

export function sees(within: Page | Locator, text: string | RegExp): Promise<void> {
  return within.getByText(text).first().waitFor()
}

export function rowsOf(page: Page, table: string): Locator {
  return page.getByRole('group', { name: table, exact: true }).locator('tbody > tr')
}

/** Submits the open dialog, and waits until it has closed. */
export async function submit(page: Page, action: string): Promise<void> {
  await button(page.locator('.dialog'), action).click()
  await page.locator('.dialog').waitFor({ state: 'detached' })
}

/** Opens the dialog of an entry in the page's menu. */
export async function choose(page: Page, entry: string): Promise<void> {
  await button(page, 'More actions').click()
  await page.getByRole('menuitem', { name: entry }).click()
}

/** Checks that the top and the bottom of the element can be seen without scrolling. */
export async function assertInSight(element: Locator): Promise<void> {
  const isInSight = await element.evaluate(shown => {
    const { x, width, top, bottom } = shown.getBoundingClientRect()
    return [top + 2, bottom - 2].every(y => shown.contains(shown.ownerDocument.elementFromPoint(x + width / 2, y)))
  })
  assert.ok(isInSight, await element.innerText())
}
