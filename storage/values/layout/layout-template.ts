/**
 * The templates of rows with a *layout*, which is what an Avro or Protobuf schema says about the bytes of a value. A template is `<format>
 * <prefix in hex, or -> <style> <column layout>`. The prefix is the bytes before the encoded value, such as a schema id. The style says
 * which of several equivalent encodings the producer used. The column layout is the layout mapped onto the table's columns, as JSON.
 * Templates have all that is needed to print a row, so reading a table never needs a registry.
 */
import type { LeafType, LeafValues } from '../leaf-column.ts'
import { leavesByPath, templateBytesMax } from '../typed-columns.ts'
import { pathName } from '../value-fields.ts'
import type { ColumnPath } from '../value-fields.ts'
import type { ValuePrinter } from '../value-format.ts'
import { joinedType } from '../wider-types.ts'
import { Site } from './codec.ts'
import type { Codec } from './codec.ts'
import { isHex, parsedColumnLayout } from './column-layout.ts'
import type { ColumnLayout } from './column-layout.ts'
import type { LayoutFormat } from './layout.ts'
import { needsConversion } from './wider-leaves.ts'
import { wireFormats } from './wire-formats.ts'
import { faultOf } from './wire-input.ts'

/** `layout` is the result of `printColumnLayout`. */
export function layoutTemplate(format: LayoutFormat, prefix: Uint8Array, style: string, layout: string): Uint8Array {
  return new TextEncoder().encode(`${format} ${Buffer.from(prefix).toString('hex') || '-'} ${style} ${layout}`)
}

interface Parsed {
  readonly format: LayoutFormat
  readonly layout: ColumnLayout
  /** The `pathName` of each leaf, in the order in which a codec asks for them. */
  readonly names: readonly string[]
}

interface Template extends Parsed {
  readonly prefix: Uint8Array
  readonly style: string
  /** By the types and depths of the leaves. Null if the template does not fit them. */
  readonly codecs: Map<string, Compiled | null>
}

interface Compiled {
  readonly site: Site
  readonly codec: Codec
  /** The leaves that its cursors have now. */
  bound: readonly LeafValues[]
}

/** By the text of the format and the column layout, which most files of a topic have in common. */
const layouts = new Map<string, Parsed | null>()
export const LAYOUTS_LENGTH_MAX = 1024 * 1024
let layoutsLength = 0
/** The sections of a row group share its templates, and so the codecs. These hold on to leaves, and end with the row group. */
const templates = new WeakMap<Uint8Array, Template | null>()

function templateOf(bytes: Uint8Array): Template | null {
  if (templates.has(bytes)) return templates.get(bytes)!
  const words = bytes.length > templateBytesMax ? null : /^(avro|protobuf) (?:-|(\S+)) (\S+) (.*)$/s.exec(new TextDecoder().decode(bytes))
  const [, format, hex = '', style = '', text = ''] = words ?? []
  const parsed = words !== null && isHex(hex) ? parsedOf(format as LayoutFormat, text) : null
  const template = parsed && { ...parsed, prefix: Buffer.from(hex, 'hex'), style, codecs: new Map() }
  templates.set(bytes, template)
  return template
}

function parsedOf(format: LayoutFormat, text: string): Parsed | null {
  const key = format + text
  if (layouts.has(key)) return layouts.get(key)!
  if ((layoutsLength += key.length) > LAYOUTS_LENGTH_MAX) {
    layouts.clear()
    layoutsLength = key.length
  }
  const layout = parsedColumnLayout(format, text)
  const names: string[] = []
  if (layout !== null) compile({ format, layout }, (_, path) => void names.push(pathName(path)))
  // A column may appear only once. Otherwise a small row could print gigabytes.
  const parsed = layout !== null && new Set(names).size === names.length ? { format, layout, names } : null
  layouts.set(key, parsed)
  return parsed
}

function compile(
  { format, layout }: Omit<Parsed, 'names'>,
  leafOf: (type: LeafType, path: ColumnPath) => LeafValues | undefined,
): Omit<Compiled, 'bound'> {
  const site = new Site({ format, root: 'null', types: [] }, layout, (type, path) => leafOf(type, path) ?? missingLeaf(type, path))
  return { site, codec: wireFormats[format].compile(site, layout.root, []) }
}

/** The `pathName` of each leaf that a template prints. Null if it is invalid, or has no layout. */
export function leafNamesOf(template: Uint8Array): readonly string[] | null {
  return templateOf(template)?.names ?? null
}

/** Returns the printer for a template that begins with `avro ` or `protobuf `, or null if the template is invalid. */
export function layoutPrinter(bytes: Uint8Array, leaves: readonly LeafValues[]): ValuePrinter | null {
  const template = templateOf(bytes)
  if (template === null) return null
  const { prefix, style, names, codecs } = template
  const byPath = leavesByPath(leaves)
  const all = names.map(name => byPath.get(name))
  const bound = all.filter((leaf): leaf is LeafValues => leaf !== undefined && leaf.levels.length > 0)
  const shape = all.map(leaf => leaf && `${leaf.type} ${leaf.path.length} ${leaf.levels.length > 0}`).join()
  if (!codecs.has(shape)) {
    let [isValid, next] = [true, 0]
    const { site, codec } = compile(template, (type, path) => {
      const leaf = all[next++]
      isValid &&= leaf === undefined || (leaf.path.length === path.length && holds(leaf.type, type))
      return leaf
    })
    codecs.set(shape, isValid && codec.setStyle(style) ? { site, codec, bound } : null)
  }
  const compiled = codecs.get(shape)
  if (compiled == null) return null
  const { site, codec } = compiled
  return {
    leaves: all.filter(leaf => leaf !== undefined),
    print: (out, row) => {
      const start = out.used
      out.append(prefix, 0, prefix.length)
      if (compiled.bound !== bound) for (const [i, leaf] of (compiled.bound = bound).entries()) site.leaves[i]!.values = leaf
      site.open(out, row)
      try {
        codec.print()
        return true
      } catch (error) {
        faultOf(error)
        out.used = start
        return false
      }
    },
  }
}

/** Whether a column can be used where the template expects `type`. The table may have widened the column since. */
function holds(column: LeafType, type: LeafType): boolean {
  return !needsConversion(column, type) || joinedType(column, type) === column
}

const noBytes = new Uint8Array(0)
const noWords = new Int32Array(0)

/** Returns a leaf that is NULL in all rows, for a column that the file lacks. */
function missingLeaf(type: LeafType, path: ColumnPath): LeafValues {
  return { type, path, repeats: null, levels: noBytes, words: noWords, starts: noWords, ends: noWords, bytes: noBytes }
}
