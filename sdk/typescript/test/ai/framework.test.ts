import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { test } from 'node:test'

const adapter = new URL('../../dist/esm/ai.js', import.meta.url)

/** Imports the adapter in a process in which some exports of "ai" are replaced, runs code, and returns the warnings. */
function importWith(replacements: string, code = ''): string {
  const original = JSON.stringify(import.meta.resolve('ai'))
  const source = `import * as ai from ${original}; export * from ${original}; ${replacements}`
  const resolved = JSON.stringify({ url: `data:text/javascript,${encodeURIComponent(source)}`, shortCircuit: true })
  const program = `
    import { registerHooks } from 'node:module'
    registerHooks({ resolve: (name, context, next) => (name === 'ai' ? ${resolved} : next(name, context)) })
    const { pipeThrough } = ReadableStream.prototype
    const { durable } = await import(${JSON.stringify(adapter)})
    ${code}`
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

/** Defines run, which streams an agent with a kind of function, and returns the steps that have published chunks. */
const runner = `
  const { default: assert } = await import('node:assert/strict')
  const ai = await import('ai')
  const pawl = await import(${JSON.stringify(new URL('index.js', adapter))})
  const { testKit } = await import(${JSON.stringify(new URL('testing.js', adapter))})
  const usage = { inputTokens: { total: 1 }, outputTokens: { total: 1 } }
  const parts = [{ type: 'text-delta', id: 't', delta: 'ok' }, { type: 'finish', usage, finishReason: { unified: 'stop' } }]
  const doStream = async () => ({ stream: ReadableStream.from(parts) })
  const model = { specificationVersion: 'v4', provider: 'mock', modelId: 'mock', supportedUrls: {}, doGenerate() {}, doStream }
  async function run(name, declare, options) {
    const settings = durable(name, { model }, options)
    const fn = declare(name, async () => ai.streamText({ ...settings, prompt: 'Hello' }).text)
    const kit = await testKit()
    try {
      const execution = await kit.start(fn, undefined)
      assert.equal(await execution.result(), 'ok')
      return [...new Set(await Array.fromAsync(execution.stream(), ({ ref }) => ref))]
    } finally {
      await kit.close()
    }
  }`

test('only a classic streamed run patches ReadableStream, and its first call has live tokens', () => {
  const code = `${runner}
    assert.deepEqual(await run('forward', pawl.durableFn, { publish: 'checked' }), ['forward.io__1__text.model'])
    assert.equal(ReadableStream.prototype.pipeThrough, pipeThrough)
    assert.deepEqual(await run('classic', pawl.fn), ['classic.model'])
    assert.notEqual(ReadableStream.prototype.pipeThrough, pipeThrough)`
  assert.equal(importWith('', code), '')
})

test('the first classic streamed run warns if Pawl cannot detect transforms, and withholds its tokens', () => {
  const replacement = 'export const streamText = ({ experimental_transform, ...options }) => ai.streamText(options)'
  const code = `${runner}
    assert.deepEqual(await run('classic', pawl.fn), ['classic.io__1__text.model'])`
  assert.match(importWith(replacement, code), /lacks detectable transforms/)
})
