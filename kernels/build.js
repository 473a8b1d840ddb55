// Compiles assembly/ into storage/kernels/kernels.wasm. With --check, it fails instead if that file has other bytes.
import { readFileSync, writeFileSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import { main } from 'assemblyscript/asc'
import binaryen from 'assemblyscript/binaryen'

const target = new URL('../storage/kernels/kernels.wasm', import.meta.url)
const flags = ['-O3', '--noAssert', '--runtime', 'stub', '--importMemory', '--noExportMemory', '--enable', 'simd', '--use', 'abort=']
// 112 is about vectors in exports, of which the module has none, and 201 about 64-bit addresses. `--debug` keeps the names for profiles.
const quiet = ['--disableWarning', '112', '--disableWarning', '201']
const baseDir = fileURLToPath(new URL('.', import.meta.url))

let compiled
let messages = ''
const { error } = await main(['assembly/index.ts', '--baseDir', baseDir, '-o', 'out.wasm', '--debug', ...flags, ...quiet], {
  writeFile: (_name, bytes) => void (compiled = bytes),
  stderr: { write: text => void (messages += text) },
})
if (error !== null || messages !== '') {
  console.error(messages)
  process.exit(1)
}

// The compiler inlines only tiny functions, unless they have a decorator, which the linter cannot parse.
const module = binaryen.readBinary(compiled)
const { Features } = binaryen
module.setFeatures(Features.SIMD128 | Features.BulkMemory | Features.BulkMemoryOpt | Features.SignExt | Features.NontrappingFPToInt)
binaryen.setOptimizeLevel(3)
binaryen.setShrinkLevel(0)
binaryen.setDebugInfo(true)
binaryen.setZeroFilledMemory(true)
binaryen.setFlexibleInlineMaxSize(70)
binaryen.setAlwaysInlineMaxSize(30)
binaryen.setOneCallerInlineMaxSize(2000)
binaryen.setAllowInliningFunctionsWithLoops(true)
module.optimize()
const bytes = module.emitBinary()

if (!process.argv.includes('--check')) writeFileSync(target, bytes)
else if (!readFileSync(target).equals(bytes)) {
  console.error('storage/kernels/kernels.wasm is not what kernels/assembly/ compiles to: run npm run build:kernels')
  process.exit(1)
}
