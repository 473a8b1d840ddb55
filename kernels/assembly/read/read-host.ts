/** What the reader asks of `storage/values/kernel/kernel-filler.ts`. A result of 0 makes it decline the document. */

/** Makes space in a leaf for so many entries, rows and bytes of strings in all. */
export declare function growLeaf(leaf: i32, entries: i32, rows: i32, bytes: usize): bool

/** Reads the value of a token into an entry of the slot's leaf, completes the token, and returns the end of the value. */
export declare function readScalar(slot: i32, entry: i32, token: usize, repetition: u32): usize

/** The same for a member without a column, whose value is valid JSON up to `end`. */
export declare function readWithoutColumn(member: i32, token: usize, end: usize): usize

/** Reports an object with more members than any before. */
export declare function noteWidth(slot: i32, width: i32): void

/** See `zoneCode` in `zones.ts`. */
export declare function findZone(text: usize, length: usize): u32
