/** The fenced blocks and the inline code of the README and the guides. */
import assert from 'node:assert/strict'
import { globSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { root } from '../support/source-scan.ts'

export interface Block {
  readonly page: string
  readonly line: number
  readonly language: string
  readonly text: string
  /** What the page shows as the output of these commands. */
  readonly output?: string
}

const generated = new Set(['docs/CONFIG.md', 'docs/COMPATIBILITY.md'])
export const manual: readonly string[] = globSync(
  ['README.md', 'CONTRIBUTING.md', 'SECURITY.md', 'docs/*.md', 'docs/internals/*.md', 'bench/README.md', 'examples/*/README.md'],
  { cwd: root },
)
export const pages: readonly string[] = manual.filter(page => !generated.has(page))
const fenced = /^( *)(`{3,}|~{3,})(.*)\n([^]*?)^\1\2$/gm
const commandLanguages: ReadonlySet<string> = new Set(['sh', 'sql', 'python', 'js'])

const read = (page: string): string => readFileSync(join(root, page), 'utf8')

export const blocksOf = (page: string): Block[] => blocksIn(page, read(page))

/** A `text` block right after a command is its output, and no block of its own. */
export function blocksIn(page: string, markdown: string): Block[] {
  const blocks: Block[] = []
  let commandEnd: number | undefined
  for (const { 0: whole, 1: indent, 3: info, 4: body, index } of markdown.matchAll(fenced)) {
    const language = info!.trim()
    const text = body!.replaceAll(new RegExp(`^${indent}`, 'gm'), '')
    const isOutput = language === 'text' && commandEnd !== undefined && markdown.slice(commandEnd, index).trim() === ''
    if (isOutput) blocks.push({ ...blocks.pop()!, output: text })
    else blocks.push({ page, line: markdown.slice(0, index).split('\n').length, language, text })
    commandEnd = commandLanguages.has(language) ? index + whole.length : undefined
  }
  return blocks
}

/** Returns the code spans outside of blocks. */
export function spansOf(page: string): string[] {
  const prose = read(page).replaceAll(fenced, '')
  return Array.from(prose.matchAll(/`([^`]+)`/g), ([, code]) => code!.replaceAll(/\n */g, ' ').replaceAll('\\|', '|'))
}

/** Returns the one block of the page that contains `part`. */
export function blockOf(page: string, part: string): Block {
  const found = blocksOf(page).filter(block => block.text.includes(part))
  assert.equal(found.length, 1, `${page} must have one block with: ${part}`)
  return found[0]!
}

/** Returns the first command in the prose of the page that starts with `start`. */
export function inlineOf(page: string, start: string): string {
  const found = spansOf(page).find(code => code.startsWith(start))
  assert.ok(found !== undefined, `${page} has no \`${start}…\``)
  return found
}

export const placeOf = (block: Block): string => `${block.page}:${block.line}`
