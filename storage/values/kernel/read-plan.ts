/** Describes the slots of a reader, with the keys and texts that it knows, to the kernel (`kernels/assembly/read/plan.ts`). */
import type { Address, KernelExports } from '../../kernels/interface.ts'
import type { Member, Slot } from '../json-forms/slot.ts'
import type { Slots } from '../json-forms/slots.ts'
import { epochPlaces } from '../json-forms/times.ts'
import { LeafColumn } from '../leaf-column.ts'
import { DOCUMENT, DOCUMENT_BYTES_MAX } from './column-kernel.ts'
import type { ColumnKernel } from './column-kernel.ts'

/** As `Way` in `kernels/assembly/read/plan.ts`. */
const ways = ['other', 'text', 'long', 'integer', 'boolean', 'double', 'time', 'date', 'epoch', 'days', 'struct', 'list', 'map'] as const

/** Upper bounds for the memory of a slot, a member, and a key or text besides its bytes. */
const ITEM_BYTES = 128
const PLAN_BYTES_MIN = 4096

export class ReadPlan {
  /** 0 if the memory is full. */
  readonly address: Address = 0
  /** The kernel refers to these by their index. */
  readonly slots: Slot[] = []
  readonly members: { readonly object: Slot; readonly member: Member }[] = []
  /** The `Slots.version` for which the plan is valid, and the number of texts that it knows. */
  readonly version: number
  readonly texts: number
  readonly #columns: ColumnKernel
  readonly #exports: KernelExports
  readonly #block: Address
  readonly #bytes: number

  constructor({ root, texts, version }: Slots, columns: ColumnKernel) {
    this.version = version
    this.texts = texts.count
    this.#columns = columns
    this.#exports = columns.kernel.exports
    // A character has up to three bytes. The first key of each member is not in `texts.length` if the texts have reached their limit.
    this.#bytes = PLAN_BYTES_MIN + bytesOf(root) + texts.count * ITEM_BYTES + texts.length * 3
    this.#block = columns.arena.allocate(this.#bytes)
    if (this.#block === 0) return
    this.address = this.#exports.beginPlan(this.#block, this.#block + this.#bytes, texts.count)
    for (const [text, id] of texts.ids) this.#exports.addText(id, DOCUMENT, columns.kernel.bytes.write(text, DOCUMENT))
    this.#exports.setRoot(this.#slot(root))
  }

  free(): void {
    if (this.#block !== 0) this.#columns.arena.free(this.#block, this.#bytes)
  }

  #slot(slot: Slot): Address {
    const { node, hint, depth, repetition, column, nanos, item, leaves, filled } = slot
    const exports = this.#exports
    const leafOf = (leaf: unknown): Address => (leaf instanceof LeafColumn ? this.#columns.addressOf(leaf) : 0)
    // The reference counts the values of other types in a STRING column.
    const counted = slot.countKind === null ? 0 : slot.countsObjects ? 2 : 1
    const address = exports.newSlot(
      this.slots.push(slot) - 1,
      ways.indexOf(wayOf(slot)),
      depth,
      repetition,
      leafOf(column),
      leafOf(nanos),
      item === null ? 0 : this.#slot(item),
      Number(hint !== undefined),
      epochPlaces.get(hint?.encoding) ?? 0,
      counted,
      node.widest,
      leaves.length,
      filled.length,
    )
    for (const leaf of leaves) exports.addLeaf(address, leafOf(leaf))
    for (const member of slot.members.values()) {
      const found = this.#member(slot, address, member)
      for (const { id, bytes } of member.keys.values()) {
        // A key includes the white space before its value, so it can be longer than any document that the kernel reads.
        if (bytes.length > DOCUMENT_BYTES_MAX) continue
        this.#columns.kernel.bytes.set(bytes, DOCUMENT)
        exports.addKey(address, found, id, DOCUMENT, bytes.length)
      }
    }
    for (const sibling of slot.siblings.values()) this.#member(slot, address, sibling)
    return address
  }

  #member(object: Slot, address: Address, member: Member): Address {
    const slot = member.slot !== null && member.slot.leaves.length > 0 ? this.#slot(member.slot) : 0
    return this.#exports.newMember(address, this.members.push({ object, member }) - 1, slot, Number(member.wasEmpty))
  }
}

function bytesOf({ leaves, item, members, siblings }: Slot): number {
  let bytes = ITEM_BYTES + leaves.length * 4 + (item === null ? 0 : bytesOf(item))
  for (const { slot, keys } of [...members.values(), ...siblings.values()])
    bytes += ITEM_BYTES + (keys.values().next().value?.bytes.length ?? 0) + (slot === null ? 0 : bytesOf(slot))
  return bytes
}

/** How the kernel reads the usual values of a slot, in agreement with `scalarReader`. It leaves all others to the reference. */
function wayOf({ node: { type }, hint, read }: Slot): (typeof ways)[number] {
  if (read === null) return type as 'struct' | 'list' | 'map'
  if (type === 'string') return 'text'
  if (hint !== undefined && hint.type !== type) return 'other'
  if (type === 'timestamp') return hint?.encoding === undefined ? 'time' : epochPlaces.has(hint.encoding) ? 'epoch' : 'other'
  if (type === 'date') return hint?.encoding === undefined ? 'date' : hint.encoding === 'days' ? 'days' : 'other'
  return type === 'long' || type === 'integer' || type === 'boolean' || type === 'double' ? type : 'other'
}
