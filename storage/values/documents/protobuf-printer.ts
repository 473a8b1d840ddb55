/**
 * Prints Protobuf messages as JSON. Their fields may come in any order, so a message is read twice: first to find each field, and then to
 * print them in the order of the schema. The first pass skips nested messages by their lengths.
 */
import { convertedPart } from '../declared/conversions.ts'
import { isProtoDeclared } from '../declared/declared-types.ts'
import { braceClose, comma, quote } from '../json/json-syntax.ts'
import { knownText } from '../known-text.ts'
import type { KnownText } from '../known-text.ts'
import type { Part } from '../layout/codec.ts'
import { absentValueOf, resolved } from '../layout/layout.ts'
import type { Group, LayoutField, LayoutType, RecordType } from '../layout/layout.ts'
import { malformed } from '../layout/wire-input.ts'
import { protoConversion } from '../protobuf/proto-declared.ts'
import { protoEnum, protoScalar, readInt } from '../protobuf/proto-leaves.ts'
import { mergedMessage } from '../protobuf/proto-merge.ts'
import { enter, fieldsOf, readLength, readTag, skipMessage, skipValue, wire } from '../protobuf/proto-skip.ts'
import type { ColumnPath } from '../value-fields.ts'
import { DocumentPrinter, bracketClose, bracketOpen, trueText } from './document-printer.ts'
import type { Member, Print, Read } from './document-printer.ts'
import { printBase64, printText } from './leaf-json.ts'

interface Slot {
  readonly name: string
  readonly head: KnownText
  /** 0 if only the reader has the field. */
  readonly number: number
  readonly wire: number
  readonly isRepeated: boolean
  readonly isPackable: boolean
  /** Where the first pass notes the field. The members of a oneof share a place. */
  readonly place: number
  /** Prints the field from the input, which for a repeated one reaches from its first tag to the end of its last value. */
  readonly print: Print
  /** What stands for the field in a message that lacks it, with `head`; or else how to print that. */
  readonly absent: KnownText | Print
}

const zeros = absentValueOf('implicit')!
const [noText, colonText, timeHead] = [knownText(''), knownText(':'), knownText('"time":')]

/** For each depth, three numbers for each place: the number of the field that has it or 0, and the range of the input with its values. */
const frames: number[][] = []

export class ProtobufPrinter extends DocumentPrinter {
  protected object(group: Group, members: readonly Member[], isRoot: boolean): Print {
    const { input, layout, out } = this
    const fields = this.#fields(group as RecordType, this.#slots(group as RecordType, members, isRoot))
    // Fields are validated even if they are not wanted, so that a message of another type does not pass for this one.
    const others: RecordType = ['record', members.flatMap(({ field, isWanted }) => (!isWanted && field ? [field] : []))]
    return depth => {
      const { at } = input
      if (others[1].length > 0) skipMessage(input, layout, others)
      input.at = at
      this.open(depth)
      fields(depth + 1)
      out.byte(braceClose)
    }
  }

  #slots(message: RecordType, members: readonly Member[], isRoot: boolean): Slot[] {
    let shown = 0
    const { byNumber } = fieldsOf(this.layout, message)
    const places = new Map<number, number>()
    return members.map(({ name, field = [name, 'null', 0], isWanted, read }): Slot => {
      const [, type, number = 0, mode, oneof] = field
      const { wire: kind = wire.length, isRepeated = false } = byNumber.get(number) ?? {}
      const isPackable = isRepeated && kind !== wire.length && kind !== wire.group
      const key = oneof === undefined ? number : ~oneof
      const place = places.get(key) ?? places.set(key, 3 * places.size).get(key)!
      const wireOnly = { name, number, wire: kind, isRepeated, isPackable, place }
      if (!isWanted && !isRoot) return { ...wireOnly, head: noText, print: () => {}, absent: noText }
      const withHead = (text: string): KnownText => knownText(`${shown === 0 ? '' : ','}${JSON.stringify(name)}:${text}`)
      const isPrinted = number > 0 && isWanted
      const present: Print = () => this.out.text(trueText)
      const print = !isPrinted ? present : isRepeated ? this.#items(message, field, read) : this.#value(field, type, read)
      let absent: Slot['absent'] = withHead(
        !isRepeated ? 'null' : !isPrinted ? 'true' : (type as readonly unknown[])[0] === 'map' ? '{}' : '[]',
      )
      const fallback = isRepeated ? null : absentValueOf(mode)
      if (fallback !== null) absent = depth => this.printFrom(fallback, print, depth)
      if (mode === 'required')
        absent = () => {
          throw malformed
        }
      const head = withHead('')
      shown++
      return { ...wireOnly, head, print, absent }
    })
  }

  /** Makes a printer of the fields of a message, without its braces. It reads to the end of the input. */
  #fields(message: RecordType, slots: readonly Slot[]): Print {
    const { input, layout, out } = this
    const byNumber: (Slot | undefined)[] = []
    for (const slot of slots) byNumber[slot.number] = slot
    const print: Print = depth => {
      const { at: start, end } = input
      const frame = (frames[depth] ??= [])
      for (let place = 0; place < 3 * slots.length; place += 3) frame[place] = frame[place + 1] = frame[place + 2] = 0
      while (input.at < end) {
        const tagAt = input.at
        const tag = readTag(input)
        const [slot, valueAt] = [byNumber[tag >>> 3], input.at]
        skipValue(input, tag)
        if (slot === undefined || (slot.wire !== (tag & 7) && !(slot.isPackable && (tag & 7) === wire.length))) continue
        if (frame[slot.place] === 0) {
          frame[slot.place] = slot.number
          frame[slot.place + 1] = slot.isRepeated ? tagAt : valueAt
        } else if (!slot.isRepeated) return printMerged(start, end, depth)
        frame[slot.place + 2] = input.at
      }
      for (let at = 0; at < slots.length; at++) {
        const { name, head, number, place, print: printField, absent } = slots[at]!
        if (number > 0 && frame[place] === number) {
          input.at = frame[place + 1]!
          input.end = frame[place + 2]!
          out.text(head)
          this.member(name, printField, depth)
        } else if (typeof absent === 'function') {
          out.text(head)
          this.member(name, absent, depth)
        } else out.text(absent)
      }
      input.at = input.end = end
    }
    const printMerged = (start: number, end: number, depth: number): void => {
      input.at = start
      skipMessage(input, layout, message)
      input.at = start
      const merged = mergedMessage(input, layout, message, path => this.lost.push(path.join('.')))
      this.printFrom(merged, print, depth)
      input.at = input.end = end
    }
    return print
  }

  /** Makes the printer of a list or a map. */
  #items(message: RecordType, field: LayoutField, read: Read): Print {
    const { input, out } = this
    const type = field[1] as Extract<LayoutType, readonly ['array' | 'map', ...unknown[]]>
    const { wire: kind, type: entry } = fieldsOf(this.layout, message).byNumber.get(field[2]!)!
    const [isMap, isPackable] = [type[0] === 'map', kind !== wire.length && kind !== wire.group]
    const item =
      type[0] === 'map'
        ? this.#entry(entry as RecordType, type[2], this.itemOf('map', read))
        : this.#value(field, type[1], this.itemOf('array', read), true)
    const printItem: Print = depth => {
      item(depth)
      out.byte(comma)
    }
    return depth => {
      if (isMap) this.open(depth++)
      else out.byte(bracketOpen)
      for (const { end } = input; input.at < end; input.end = end) {
        input.spend(1)
        const tag = readTag(input)
        if (tag >>> 3 === field[2] && (tag & 7) === kind) printItem(depth)
        else if (tag >>> 3 !== field[2] || !isPackable || (tag & 7) !== wire.length) skipValue(input, tag)
        else for (const after = enter(input, tag); input.at < after;) printItem(depth)
      }
      this.close(isMap ? braceClose : bracketClose)
    }
  }

  /** Makes the printer of an entry of a map, as a member of an object. */
  #entry(entry: RecordType, type: LayoutType, read: Read): Print {
    const [key, value] = entry[1] as [LayoutField, LayoutField]
    const plain = this.#value(key, key[1], {})
    const quoted: Print = depth => {
      this.out.byte(quote)
      plain(depth)
      this.out.byte(quote)
    }
    const prints = [key[1] === 'string' ? plain : quoted, this.#value(value, type, read, true)]
    const slots = prints.map((print, at): Slot => {
      const absent: Print = depth => this.printFrom(zeros, print, depth)
      const { wire: kind } = fieldsOf(this.layout, entry).byNumber.get(at + 1)!
      const head = at === 0 ? noText : colonText
      return { name: '*', head, number: at + 1, wire: kind, isRepeated: false, isPackable: false, place: 3 * at, print, absent }
    })
    return this.#framed(wire.length, this.#fields(entry, slots))
  }

  /** Makes the printer of one value after its tag. */
  #value([, , number, mode]: LayoutField, reference: LayoutType, read: Read, isItem = false): Print {
    const { input, out, site } = this
    const type = resolved(reference, this.layout)
    if (type === 'string') return () => printText(out, input.bytes, input.take(readLength(input)), input.at)
    if (type === 'utf8') return () => this.checkedText(readLength(input))
    if (type === 'bytes') return () => printBase64(out, input.bytes, input.take(readLength(input)), input.at)
    if (type === 'timestamp') {
      const time = this.scalar(type, read, path => this.#timestamp(path))
      // As in a table, where the time and its nanoseconds are a struct.
      const asObject: Print = depth => {
        this.open(depth)
        out.text(timeHead)
        time(depth)
        out.byte(braceClose)
      }
      return this.#framed(wire.length, isItem ? asObject : time)
    }
    if (isProtoDeclared(type) || (typeof type !== 'string' && type[0] === 'decimal')) {
      const partOf = (path: ColumnPath): Part => site.scalar(type, path, leaf => convertedPart(site, leaf, path, protoConversion(type)))
      return this.#framed(wire.length, this.scalar(type, read, partOf))
    }
    if (typeof type === 'string') return this.scalar(type, read, path => site.scalar(type, path, leaf => protoScalar(site, type, leaf)))
    if (type[0] === 'enum') return this.scalar(type, read, path => protoEnum(site, reference as number, site.leaf(type, path)))
    return this.#framed(mode === 'group' ? number! * 8 + wire.group : wire.length, this.group(type as Group, read))
  }

  /** Gives a printer that reads to the end of its input only the content of a length-delimited value or of a group. */
  #framed(tag: number, print: Print): Print {
    const { input } = this
    return depth => {
      const { end } = input
      const after = enter(input, tag)
      print(depth)
      input.at = after
      input.end = end
    }
  }

  #timestamp(path: ColumnPath): Part {
    const { input, site } = this
    const [time, rest] = [site.leaf('timestamp', path), site.leaf('int32', ['long'])]
    const read = (): void => {
      let [low, high, nanos] = [0, 0, 0]
      while (input.at < input.end) {
        const tag = readTag(input)
        if (tag === 8) [low, high] = [input.varint(), input.high]
        else if (tag === 16) nanos = readInt(input)
        else skipValue(input, tag)
      }
      if (nanos < 0 || nanos > 999_999_999 || !time.setProduct(0, 0, low, high, 1_000_000, Math.floor(nanos / 1000))) site.lose(path)
      rest.setWords(0, 0, nanos % 1000, 0)
    }
    return { leaves: [time, rest], read, print: () => {} }
  }
}
