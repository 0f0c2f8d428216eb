// Bundles an application with a library but without the SDK, and checks whose random values stall a strict function.
import assert from 'node:assert/strict'
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { pathToFileURL } from 'node:url'
import { build, type OutputOptions } from 'rolldown'
import { Story } from './story.js'
import { temporaryDirectory } from './support.js'

const library = `export const id = () => Math.random()\nexport const text = () => '${'x'.repeat(300)}'\n`
const application = `
import { id, text } from 'ids'
export { id, text }
export const helper = () => Math.random()
export const throughLibrary = async () => [id(), id()].length
export const throughHelper = async () => [helper(), helper()].length
export const direct = async () => Math.random() < 1
`

// Without comments or a source map, the SDK can recognize only the function's own body.
const bundles: [name: string, output: OutputOptions, helperStalls: boolean][] = [
  ['with module comments', {}, true],
  ['with a source map', { minify: true, sourcemap: true }, true],
  ['with an inline source map', { minify: true, sourcemap: 'inline' }, true],
  ['without a source map', { minify: true }, false],
]

for (const [name, output, helperStalls] of bundles) {
  test(`a library in a bundle ${name} does not stall a strict function`, async (t) => {
    const cwd = temporaryDirectory(t)
    mkdirSync(join(cwd, 'node_modules/ids'), { recursive: true })
    writeFileSync(join(cwd, 'node_modules/ids/index.js'), library)
    writeFileSync(join(cwd, 'main.js'), application)
    const file = join(cwd, 'app.mjs')
    await build({ cwd, input: 'main.js', platform: 'node', output: { ...output, file } })
    const bodies = (await import(pathToFileURL(file).href)) as Record<string, () => Promise<unknown>>
    const stalls = async (body: string) => {
      const story = Object.assign(new Story(bodies[body]!), { options: { strict: true } })
      return (await story.replay()).includes('stall: the function draws a random value')
    }
    const results = [await stalls('throughLibrary'), await stalls('throughHelper'), await stalls('direct')]
    assert.deepEqual(results, [false, helperStalls, true])
  })
}
