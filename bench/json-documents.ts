/** Made-up JSON events, in files that are written once into `~/.cache/bayou` or $BAYOU_CACHE. */
import { existsSync } from 'node:fs'
import { mkdir, rename, writeFile } from 'node:fs/promises'
import { homedir } from 'node:os'
import { join } from 'node:path'
import { seededRandom } from '../test/support/env.ts'

const folder = join(process.env['BAYOU_CACHE'] ?? join(homedir(), '.cache', 'bayou'), 'bench-json')

/** Returns the path of a file with an event on each line, which is written once. */
export function eventsFile(count: number): Promise<string> {
  return cachedLines(`events-${count}`, () => events(count).map(event => JSON.stringify(event)))
}

/** Returns the path of the file with this name. If there is none, it gets these lines. */
export async function cachedLines(name: string, lines: () => Iterable<string>): Promise<string> {
  const path = join(folder, `${name}.jsonl`)
  if (existsSync(path)) return path
  await mkdir(folder, { recursive: true })
  await writeFile(`${path}.${process.pid}`, chunksOf(lines()))
  await rename(`${path}.${process.pid}`, path)
  return path
}

function* chunksOf(lines: Iterable<string>): Generator<string> {
  let chunk = ''
  for (const line of lines) {
    chunk += `${line}\n`
    if (chunk.length < 1e6) continue
    yield chunk
    chunk = ''
  }
  yield chunk
}

const eventTypes = ['page_view', 'click', 'search', 'add_to_cart', 'purchase']
const countries = ['US', 'DE', 'IN', 'BR', 'JP', 'FR', 'GB', 'NG']
const browsers = ['Chrome 131', 'Safari 18', 'Firefox 133', 'Edge 131']

/** Events of a shop, of about 330 B, with ids, a time, nested objects, a list and an optional field. */
export function* events(count: number): Generator<object, undefined> {
  const random = seededRandom(1)
  const below = (end: number): number => Math.floor(random() * end)
  const oneOf = (texts: readonly string[]): string => texts[below(texts.length)]!
  const hex = (digits: number): string => Array.from({ length: digits }, () => below(16).toString(16)).join('')
  for (let n = 0; n < count; n++)
    yield {
      event_id: [8, 4, 4, 4, 12].map(hex).join('-'),
      type: oneOf(eventTypes),
      time: new Date(1_790_000_000_000 + 7 * n).toISOString(),
      user: { id: below(1e6), country: oneOf(countries), is_member: random() < 0.3 },
      session: hex(12),
      page: `https://shop.example.com/products/${below(5000)}`,
      device: { browser: oneOf(browsers), width: 320 + 16 * below(100) },
      price: below(50_000) / 100,
      quantity: 1 + below(5),
      tags: Array.from({ length: below(4) }, () => `tag-${below(40)}`),
      ...(random() < 0.2 && { coupon: `SAVE${below(50)}` }),
    }
}
