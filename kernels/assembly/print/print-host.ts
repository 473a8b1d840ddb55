/** What the printer asks of `storage/values/kernel/kernel-printer.ts`. A result of 0 makes it decline the template or the row. */

/** Returns the `Path` below another one. `step` is one of `Step`. For a name, `text` is the address of a string of JSON with its quotes. */
export declare function findPath(parent: i32, step: i32, text: usize, length: usize): usize

/** Returns the `Spelling` for a column, by its name in a form or by the letter of a mark. */
export declare function findSpelling(column: i32, text: usize, length: usize): usize

/** Prints a value that the kernel has no code for at `at`, and returns its end. */
export declare function printOther(spelling: i32, entry: i32, nanos: u32, at: usize): usize
