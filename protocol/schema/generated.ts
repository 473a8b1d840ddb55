/**
 * Creates a function from source text. V8 optimises a function for the shapes of objects that its text has met, so one closure for all
 * structs would look up every field by name. The text is made of declarations only, never of input.
 *
 * @param source an expression that can use the names of `scope`
 */
export function generated(source: string, scope: Readonly<Record<string, unknown>>): unknown {
  // oxlint-disable-next-line typescript/no-implied-eval -- see above
  return new Function(...Object.keys(scope), `'use strict'; return ${source}`)(...Object.values(scope))
}
