// Compares generated agents on Pawl with the plain AI SDK. PAWL_SEED and PAWL_RUNS select the seeds.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { toUIMessageStream } from '../../dist/esm/ai.js'
import * as pawl from '../../dist/esm/index.js'
import { collect, productionHooks } from '../support.js'
import { serve } from './fixtures.js'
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
  }
}
