/** The functions of the kernels, and those that they call. `kernels/assembly/` describes each. Booleans are 0 or 1. */

/** A place in the memory of a kernel. 0 stands for none, or for a refusal. */
export type Address = number

export interface KernelExports {
  beginColumns(start: Address, end: Address): void
  newColumn(
    id: number,
    isLong: number,
    entries: number,
    levels: Address,
    words: Address,
    starts: Address,
    ends: Address,
    bytes: Address,
    repetitions: Address,
    firstEntries: Address,
  ): Address
  newPath(id: number, length: number, repetition: number, column: Address): Address
  newSpelling(
    id: number,
    way: number,
    isQuoted: number,
    style: number,
    places: number,
    step: number,
    omitsSeconds: number,
    separator: number,
    offset: number,
    zoneLength: number,
  ): Address
  zoneOf(spelling: Address): Address
  beginPrograms(start: Address, end: Address, columns: number): void
  hasSpaceFor(templateLength: number): number
  formProgram(start: Address, end: Address, root: Address): Address
  markProgram(start: Address, end: Address, root: Address): Address
  printRows(
    from: number,
    to: number,
    templateOf: Address,
    programOf: Address,
    origin: Address,
    start: Address,
    enough: Address,
    end: Address,
    ends: Address,
  ): number

  beginLeaf(column: Address, size: number, definitionMax: number, repetitionMax: number): void
  decodeDictionary(start: Address, end: Address, count: number, table: Address): number
  decodePage(start: Address, end: Address, entries: number, encoding: number): number
  endLeaf(rows: number, depth: number): number
  findDistinct(leaf: Address, entries: Address, count: number, limit: number, bytesMax: number, distinct: Address, indexes: Address): number
  findStringBounds(leaf: Address, entries: Address, count: number, out: Address): void
  writeDeltas(leaf: Address, integers: number, entries: Address, count: number, out: Address): Address

  beginPlan(start: Address, end: Address, texts: number): Address
  addText(id: number, text: Address, length: number): void
  newSlot(
    id: number,
    way: number,
    depth: number,
    repetition: number,
    leaf: Address,
    nanos: Address,
    item: Address,
    hasHint: number,
    places: number,
    counted: number,
    widest: number,
    leaves: number,
    members: number,
  ): Address
  addLeaf(slot: Address, leaf: Address): void
  newMember(object: Address, id: number, slot: Address, wasEmpty: number): Address
  addKey(object: Address, member: Address, id: number, text: Address, length: number): void
  setRoot(slot: Address): void
  readDocument(plan: Address, start: Address, end: Address, row: number, trace: Address, traceEnd: Address): Address
}

export interface ReadHost {
  growLeaf(leaf: number, entries: number, rows: number, bytes: number): number
  readScalar(slot: number, entry: number, token: Address, repetition: number): Address
  readWithoutColumn(member: number, token: Address, end: Address): Address
  noteWidth(slot: number, width: number): void
  findZone(text: Address, length: number): number
}

export interface PrintHost {
  findPath(parent: number, step: number, text: Address, length: number): Address
  findSpelling(column: number, text: Address, length: number): Address
  printOther(spelling: number, entry: number, nanos: number, at: Address): Address
}

export interface KernelImports {
  readonly 'print-host': PrintHost
  readonly 'read-host': ReadHost
}
