// What `require('bayou')` loads. It cannot load index.js, which has a top-level await.
const { runInThisContext } = require('node:vm')

// Jest runs this file in a sandbox, with its own `require` and `process`, and without `import()`. The broker must run outside of it.
exports.start = settings => {
  const { createRequire } = runInThisContext('process').getBuiltinModule('module')
  return createRequire(__filename)('./import.cjs')().then(({ start }) => start(settings))
}
