// Provides Node's require to both builds of the SDK.
import nodeModule from 'node:module'

/** Returns a require function that resolves paths relative to a file, and that bundlers ignore. */
export function nodeRequire(file = process.execPath): NodeJS.Require {
  // Bundlers try to resolve a direct call of createRequire.
  return Reflect.apply(nodeModule.createRequire, nodeModule, [file]) as NodeJS.Require
}
