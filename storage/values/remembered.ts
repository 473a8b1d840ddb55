/** Longer keys are rare, and would take too much memory. */
const keyLengthMax = 200
const keysMax = 4096

/** Keeps the results of a pure function of a text. Every file has to make its templates ready, and they are much like those of the last one. */
export function remembered<T>(make: (key: string) => T): (key: string) => T {
  const results = new Map<string, T>()
  return key => {
    if (key.length > keyLengthMax) return make(key)
    let result = results.get(key)
    if (result === undefined) {
      if (results.size === keysMax) results.clear()
      // A part of a long string would keep all of it alive.
      results.set(structuredClone(key), (result = make(key)))
    }
    return result
  }
}
