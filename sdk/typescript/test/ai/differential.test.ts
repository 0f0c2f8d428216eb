// Compares generated agents on Pawl with the plain AI SDK. PAWL_SEED and PAWL_RUNS select the seeds.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { toUIMessageStream } from '../../dist/esm/ai.js'
import * as pawl from '../../dist/esm/index.js'
import { collect, productionHooks, work } from '../support.js'
import { kit, serve } from './fixtures.js'
import { featuresOf, generateProgram } from './generated-agents.js'

const firstSeed = Number(process.env.PAWL_SEED) || 1
const runs = Number(process.env.PAWL_RUNS) || 3

for (let seed = firstSeed; seed < firstSeed + runs; seed++) {
  // Without hooks, the kit replays the function after every result and before every attempt.
  for (const [variant, hooks] of Object.entries({ loaded: productionHooks, replayed: undefined })) {
    test(`the agent of seed ${seed} behaves as without Pawl (${variant})`, async (t) => {
      t.diagnostic(JSON.stringify(featuresOf(seed, 'main')))
      const plain = generateProgram(seed)
      const expected: { results: { streamed: string }[] } = JSON.parse(await plain.run())
      const text = expected.results.map(({ streamed }) => streamed).join('')

      const program = generateProgram(seed, `seed${seed}_${variant}`)
      const execution = await serve(t, program.run, hooks).fn.start()
      const result = JSON.parse(String(await execution.result()))
      const chunks = await collect(execution.stream<{ delta?: string }>())
      const messages = await collect(toUIMessageStream(execution))
      assert.equal(chunks.map(({ data }) => data.delta ?? '').join(''), text)
      assert.equal(messages.map((chunk) => (chunk.type === 'text-delta' ? chunk.delta : '')).join(''), text)
      assert.deepEqual(program.effects, plain.effects)
      assert.deepEqual(program.requests, plain.requests)
      assert.deepEqual(result, expected)
      assert.deepEqual((await pawl.replay(await execution.record())).differences, [])
    })

    test(`the forward-only agent of seed ${seed} behaves as without Pawl, across deployments (${variant})`, async (t) => {
      const { mode, publish } = featuresOf(seed, 'main')
      const plain = generateProgram(seed, undefined, true)
      const expected: { results: { answered?: boolean; output?: object; text: string }[] } = JSON.parse(
        await plain.run(),
      )
      const answers = expected.results.map(({ answered, output, text }) =>
        answered ? (JSON.stringify(output) ?? text) : '',
      )
      const published = mode === 'stream' ? { off: [], checked: answers, live: plain.rawText }[publish] : []

      const known = pawl.declared().length
      const program = generateProgram(seed, `forward${seed}_${variant}`, true)
      const workerHooks = hooks && { ...hooks, keepMillis: 0 } // Time cannot skip while a worker keeps a function.
      const served = serve(t, program.run, workerHooks, pawl.durableFn)
      const execution = await served.start()
      for (let { worker } = served; program.deployment.version < plain.deployment.version;) {
        await kit.advance('1h') // It skips the delays of retries.
        await worker.stop()
        program.deployment.version++
        worker = work(t, { serve: pawl.declared().slice(known), hooks: workerHooks })
        await execution.signal('deployed', null)
      }
      assert.deepEqual(JSON.parse(String(await execution.result())), expected)
      assert.deepEqual(program.effects, plain.effects)
      assert.deepEqual(program.requests, plain.requests)
      const chunks = await collect(execution.stream<{ delta?: string }>())
      assert.equal(chunks.map(({ data }) => data.delta ?? '').join(''), published.join(''))
      const modelCalls = (await collect(execution.tasks())).filter(({ name }) => name.endsWith('.model'))
      const tokens = modelCalls.reduce((sum, { output }) => sum + Object(output.usage).total, 0)
      assert.equal(tokens, 10 * plain.requests.length)
      assert.deepEqual((await pawl.replay(await execution.record())).differences, [])
    })
  }
}
