// What `import … from 'bayou'` loads. Uses only syntax that old versions of Node understand, so that they get a clear error.
import { majorMin, moduleUrl, nodeMajor, tooOld } from './runtime.js'

export const { start } = nodeMajor >= majorMin ? await import(moduleUrl('start/embedded')) : { start: refuse }

function refuse() {
  return Promise.reject(new Error(tooOld))
}
