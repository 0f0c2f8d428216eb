import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { test } from 'node:test'

const adapter = new URL('../../dist/esm/ai.js', import.meta.url)

/** Imports the adapter in a process in which some exports of "ai" are replaced, and returns its warnings. */
function importWith(replacements: string): string {
  const original = JSON.stringify(import.meta.resolve('ai'))
  const source = `import * as ai from ${original}; export * from ${original}; ${replacements}`
  const resolved = JSON.stringify({ url: `data:text/javascript,${encodeURIComponent(source)}`, shortCircuit: true })
  const program = `
    import { registerHooks } from 'node:module'
    registerHooks({ resolve: (name, context, next) => (name === 'ai' ? ${resolved} : next(name, context)) })
    await import(${JSON.stringify(adapter)})`
  const { status, stderr } = spawnSync(process.execPath, ['--input-type=module', '-e', program], { encoding: 'utf8' })
  assert.equal(status, 0, stderr)
  return stderr
}

test('the import names the features that the installed AI SDK lacks', () => {
  assert.equal(importWith(''), '')
  assert.match(importWith('export const registerTelemetry = undefined'), /tested in .* lacks registerTelemetry/)
  assert.match(
    importWith('export const streamText = ({ _internal, ...options }) => ai.streamText(options)'),
    /lacks _internal.generateCallId, detectable transforms/,
  )
})
