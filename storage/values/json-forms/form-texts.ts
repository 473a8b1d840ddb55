/** The fixed texts of a form, such as a comma with the next key, prepared so that the printer writes most of them with two stores. */
import { digitsBytesMax } from '../json/digits.ts'
import type { PrintedBytes } from '../printed-bytes.ts'
import { remembered } from '../remembered.ts'

/** A text in words of eight bytes. They are doubles, which need no allocation. None is NaN, whose bits could change: that is not UTF-8. */
export class FormText {
  readonly length: number
  /** The initial fractions make V8 store these fields as doubles. */
  readonly first: number = 0.5
  readonly second: number = 0.5
  readonly others: number[] = []

  constructor(text: string) {
    this.length = Buffer.byteLength(text)
    const bytes = Buffer.allocUnsafe(this.length + 16).fill(0x20)
    bytes.write(text)
    this.first = bytes.readDoubleLE(0)
    this.second = bytes.readDoubleLE(8)
    for (let at = 16; at < this.length; at += 8) this.others.push(bytes.readDoubleLE(at))
  }
}

export const formText: (text: string) => FormText = remembered(text => new FormText(text))

const slack = 16 + digitsBytesMax

/** Appends a text, and leaves enough space for a number after it. */
export function put(out: PrintedBytes, text: FormText): void {
  const { length } = text
  out.reserve(length + slack)
  const { view, used } = out
  view.setFloat64(used, text.first, true)
  view.setFloat64(used + 8, text.second, true)
  if (length > 16) putOthers(view, used + 16, text.others)
  out.used = used + length
}

function putOthers(view: DataView, at: number, words: readonly number[]): void {
  for (let i = 0; i < words.length; i++) view.setFloat64(at + i * 8, words[i]!, true)
}
