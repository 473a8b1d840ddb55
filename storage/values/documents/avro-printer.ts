/** Prints Avro values as JSON. A union of several types is an object with a member for each, of which one is not null. */
import { nanosPart } from '../avro/avro-declared.ts'
import { avroLeaf } from '../avro/avro-leaves.ts'
import { readBlock, readIndex, readInt, skipAvro } from '../avro/avro-skip.ts'
import { braceClose, braceOpen, colon, comma } from '../json/json-syntax.ts'
import type { ColumnType } from '../layout/column-layout.ts'
import { filledIn, isGroup, mergedIn, nullBranchOf, resolved } from '../layout/layout.ts'
import type { Group, LayoutField, LayoutType } from '../layout/layout.ts'
import type { LeafKind } from '../layout/leaf-types.ts'
import { overLimit, valueLimits } from '../layout/wire-input.ts'
import { DocumentPrinter, bracketClose, bracketOpen, nullText, trueText, unresolvedName } from './document-printer.ts'
import type { Member, Print, Read } from './document-printer.ts'
import { printBase64, printText } from './leaf-json.ts'

export class AvroPrinter extends DocumentPrinter {
  readonly #null: Print = () => this.out.text(nullText)

  protected override root(group: Group): Print {
    if (mergedIn(group) === undefined) return super.root(group)
    const branches = group[1].map(([, type]) => super.root(type === 'null' ? ['record', []] : (resolved(type, this.layout) as Group)))
    return depth => branches[readIndex(this.input, branches.length)]!(depth)
  }

  protected object(group: Group, members: readonly Member[], isRoot: boolean): Print {
    const { input, out } = this
    const defaults = new Map(filledIn(group, this.layout).map(([name, , hex]) => [name, Buffer.from(hex, 'hex')]))
    const prints = members.map(({ name, field, isWanted, read }): Print => {
      const print = field === undefined ? this.#null : !isWanted ? this.#presence(field[1]) : this.#value(field[1], read)
      const bytes = defaults.get(name)
      return bytes === undefined ? print : depth => this.printFrom(bytes, print, depth)
    })
    const positions = new Map<LayoutField | undefined, number>(group[1].map((field, at) => [field, at]))
    const places = members.map(({ field }) => positions.get(field) ?? -1)
    const printMembers = (depth: number, branch: number | null): void => {
      if (branch === null) this.open(depth++)
      else out.byte(braceOpen)
      for (let at = 0; at < members.length; at++) {
        out.text(members[at]!.head)
        this.member(members[at]!.name, branch === null || branch === places[at] ? prints[at]! : this.#null, depth)
      }
      out.byte(braceClose)
    }
    if (group[0] === 'union') {
      return depth => {
        const branch = readIndex(input, group[1].length)
        if (!isRoot && group[1][branch]![1] === 'null') out.text(nullText)
        else printMembers(depth, branch)
      }
    }
    const order = [...members.keys()].filter(at => places[at]! >= 0)
    const written = order.toSorted((a, b) => places[a]! - places[b]!)
    if (written.every((at, index) => at === order[index])) return depth => printMembers(depth, null)
    // The reader has the fields in another order. So they are printed in that of the bytes, and then copied.
    const decoders = [...prints]
    const texts: Uint8Array[][] = []
    for (const at of written) prints[at] = depth => out.all(texts[depth - 1]![at]!)
    return depth => {
      const [start, own] = [out.used, [] as Uint8Array[]]
      if (depth >= valueLimits.depth) throw overLimit
      for (const at of written) {
        this.member(members[at]!.name, decoders[at]!, depth + 1)
        own[at] = out.bytes.slice(start, out.used)
        out.used = start
      }
      texts[depth] = own
      printMembers(depth, null)
    }
  }

  #value(reference: LayoutType, read: Read): Print {
    const { input, out, site } = this
    const type = resolved(reference, this.layout)
    if (type === 'null') return this.#null
    if (type === 'string') return () => printText(out, input.bytes, input.take(readInt(input)), input.at)
    if (type === 'utf8') return () => this.checkedText(readInt(input))
    if (type === 'bytes') return () => printBase64(out, input.bytes, input.take(readInt(input)), input.at)
    if (type === 'epoch-nanos') return this.scalar(type, read, path => nanosPart(site, 'long', path))
    if (isGroup(type)) {
      const merged = mergedIn(type)
      if (nullBranchOf(type) < 0 && merged === undefined) return this.group(type, read)
      const branches = type[1].map(([, branch], at) =>
        merged?.unresolved.includes(at) === true ? this.#unresolved(branch, read) : this.#value(branch, read),
      )
      return depth => branches[readIndex(input, branches.length)]!(depth)
    }
    if (typeof type !== 'string' && type[0] === 'fixed') return () => printBase64(out, input.bytes, input.take(type[1]), input.at)
    if (typeof type !== 'string' && type[0] === 'array') return this.#items(null, this.#value(type[1], this.itemOf('array', read)))
    if (typeof type !== 'string' && type[0] === 'map')
      return this.#items(this.#value('string', {}), this.#value(type[2], this.itemOf('map', read)))
    const leaf = (type[0] === 'enum' ? ['enum', reference] : type) as ColumnType & LeafKind
    return this.scalar(leaf, read, path => avroLeaf(site, leaf, path))
  }

  /** The resolution has wrapped the branch in a record. */
  #unresolved(branch: LayoutType, read: Read): Print {
    const [named, bare] = [branch, (branch as Group)[1][0]![1]].map(type => this.#value(type, { ...read, type: undefined }))
    return depth => {
      ;(this.isBare ? bare : named)!(depth)
      this.lost.push(unresolvedName)
    }
  }

  /** Makes the printer of a list, or with `key` that of a map. */
  #items(key: Print | null, item: Print): Print {
    const { input, out } = this
    return depth => {
      this.open(depth, key === null ? bracketOpen : braceOpen)
      for (let count = readBlock(input); count > 0; count = readBlock(input)) {
        for (input.spend(count); count > 0; count--) {
          key?.(depth)
          if (key !== null) out.byte(colon)
          this.member('*', item, depth + 1)
          out.byte(comma)
        }
      }
      this.close(key === null ? bracketClose : braceClose)
    }
  }

  #presence(reference: LayoutType): Print {
    const { input, layout } = this
    const type = resolved(reference, layout)
    const branches = isGroup(type) && type[0] === 'union' ? type[1] : null
    return () => {
      const taken = branches === null ? type : branches[readIndex(input, branches.length)]![1]
      skipAvro(input, layout, taken)
      this.out.text(taken === 'null' ? nullText : trueText)
    }
  }
}
