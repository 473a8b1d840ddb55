/**
 * The templates of rows with a *layout*, which is what an Avro or Protobuf schema says about the bytes of a value. A template is `<format>
 * <prefix in hex, or -> <style> <column layout>`. The prefix is the bytes before the encoded value, such as a schema id. The style says
 * which of several equivalent encodings the producer used. The column layout is the layout mapped onto the table's columns, as JSON.
 * Templates have all that is needed to print a row, so reading a table never needs a registry.
 */
import type { LeafType, LeafValues } from '../leaf-column.ts'
import { leavesByPath } from '../typed-columns.ts'
import { pathName } from '../value-fields.ts'
import type { ColumnPath } from '../value-fields.ts'
import type { ValuePrinter } from '../value-format.ts'
import { joinedType } from '../wider-types.ts'
import { Site } from './codec.ts'
import { isHex, parsedColumnLayout } from './column-layout.ts'
import type { LayoutFormat } from './layout.ts'
import { needsConversion } from './wider-leaves.ts'
import { wireFormats } from './wire-formats.ts'
import { faultOf } from './wire-input.ts'

/** `layout` is the result of `printColumnLayout`. */
export function layoutTemplate(format: LayoutFormat, prefix: Uint8Array, style: string, layout: string): Uint8Array {
  return new TextEncoder().encode(`${format} ${Buffer.from(prefix).toString('hex') || '-'} ${style} ${layout}`)
}

/** Returns the printer for a template that begins with `avro ` or `protobuf `, or null if the template is invalid. */
export function layoutPrinter(template: Uint8Array, leaves: readonly LeafValues[]): ValuePrinter | null {
  const words = /^(avro|protobuf) (?:-|(\S+)) (\S+) (.*)$/s.exec(new TextDecoder().decode(template))
  if (words === null) return null
  const [format, hex, style] = [words[1] as LayoutFormat, words[2] ?? '', words[3]!]
  const layout = isHex(hex) ? parsedColumnLayout(format, words[4]!) : null
  if (layout === null) return null

  const byPath = leavesByPath(leaves)
  const printed = new Set<string>()
  let isValid = true
  const site = new Site({ format, root: 'null', types: [] }, layout, (type, path) => {
    const name = pathName(path)
    const leaf = byPath.get(name) ?? missingLeaf(type, path)
    // A column may appear only once. Otherwise a small row could print gigabytes.
    if (printed.has(name) || leaf.path.length !== path.length || !holds(leaf.type, type)) isValid = false
    printed.add(name)
    return leaf
  })
  const codec = wireFormats[format].compile(site, layout.root, [])
  if (!isValid || !codec.setStyle(style)) return null

  const prefix = Buffer.from(hex, 'hex')
  return {
    leaves: leaves.filter(({ path }) => printed.has(pathName(path))),
    print: (out, row) => {
      out.append(prefix, 0, prefix.length)
      const body = out.used
      site.open(out, row)
      try {
        codec.print()
      } catch (error) {
        // A flush never writes so large a row. The consumer gets a value that does not decode, and can continue with the next record.
        faultOf(error)
        out.used = body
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
