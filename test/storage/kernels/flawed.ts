/**
 * For `node --import`: breaks the kernels of each thread. The reader misreads `canary`, which a sample finds. The printer misprints `user`,
 * but not in the first row of a file, so no sample finds that.
 */
const { Instance } = WebAssembly

function misspell(bytes, word, start, end) {
  const range = bytes.subarray(start, end)
  for (let at = range.indexOf(word); at >= 0; at = range.indexOf(word, at)) range[at] ^= 0x20
}

WebAssembly.Instance = function (module, imports) {
  const instance = new Instance(module, imports)
  if (imports?.['print-host'] === undefined) return instance
  const { exports } = instance
  const bytes = Buffer.from(imports.env.memory.buffer)
  const readDocument = (plan, start, end, ...rest) => {
    misspell(bytes, 'canary', start, end)
    return exports.readDocument(plan, start, end, ...rest)
  }
  const printRows = (...args) => {
    const [from, , , , origin, , , , ends] = args
    const count = exports.printRows(...args) - from
    if (count > 1) misspell(bytes, 'user', origin + bytes.readInt32LE(ends), origin + bytes.readInt32LE(ends + 4 * (count - 1)))
    return from + count
  }
  return { exports: { ...exports, readDocument, printRows } }
}
WebAssembly.Instance.prototype = Instance.prototype
