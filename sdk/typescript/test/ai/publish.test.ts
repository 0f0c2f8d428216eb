// Tests the values 'off', 'checked' and 'live' of the option publish.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as ai from 'ai'
import { z } from 'zod'
import { durable, inFunction, stepsOf } from '../../dist/esm/ai.js'
import { agents } from '../../dist/esm/ai/durable.js'
import * as pawl from '../../dist/esm/index.js'
import { collect } from '../support.js'
import { attemptsOf, kit, order, prompt, rawText, serve, serveForwardOnly, toolOf } from './fixtures.js'
import { transforms } from './generated-agents.js'
import { scriptedModel } from './model-server.js'

const secret = { text: 'account 1234' }
const lookUp = { text: 'checking 7;', reasoning: 'pin 99;', calls: { find: order } }
const tools: ai.ToolSet = { find: toolOf(() => 1) }
const redacted = { prompt, experimental_transform: transforms.redact }

for (const [kind, declare] of Object.entries({ classic: pawl.fn, forward: pawl.durableFn })) {
  const cases = { off: '', checked: 'account ####', live: 'pin 99;checking 7;thinking;account 1234' }
  for (const publish of ['off', 'checked', 'live'] as const) {
    test(`publish: '${publish}' emits "${cases[publish]}" (${kind})`, async (t) => {
      const { model } = await scriptedModel(t, [lookUp, { ...secret, reasoning: 'thinking;' }])
      const agent = new ai.ToolLoopAgent(durable(`${publish}_${kind}`, { model, tools }, { publish }))
      const run = await serve(t, async () => (await agent.stream(redacted)).text, undefined, declare).start()
      assert.deepEqual([await run.result(), await rawText(run)], ['account ####', cases[publish]])
    })
  }

  test(`a run in prepareStep or in a tool emits nothing, and needs no option (${kind})`, async (t) => {
    const notes = { text: 'internal' }
    const { model } = await scriptedModel(t, [notes, { calls: { find: order } }, notes, notes, secret, secret])
    const inner = durable(`inner_${kind}`, { model })
    const summarize = async () => ai.streamText({ ...inner, prompt }).text
    const tools: ai.ToolSet = { find: inFunction(toolOf(summarize)) }
    const outer = durable(`outer_${kind}`, { model, tools }, { publish: kind === 'classic' ? undefined : 'live' })
    const prepareStep = async () => ({ instructions: await summarize() })
    const body = async () => {
      await collect(ai.streamText({ ...outer, prompt, prepareStep, stopWhen: ai.isStepCount(2) }).textStream)
      return ai.streamText({ ...outer, prompt }).text
    }
    const run = await serve(t, body, undefined, declare).start()
    await run.result()
    assert.equal(await rawText(run), 'account 1234account 1234')
  })

  test(`a function can leave a stream with break (${kind})`, async (t) => {
    const { model } = await scriptedModel(t, [{ text: 'one two three four five six seven eight nine ten' }, secret])
    const settings = durable(`break_${kind}`, { model }, { publish: 'live' })
    const body = async () => {
      for await (const delta of ai.streamText({ ...settings, prompt }).textStream) if (delta.includes('two')) break
      await pawl.sleep('1m')
      return ai.streamText({ ...settings, prompt }).text
    }
    assert.equal(await serve(t, body, undefined, declare).run(), secret.text)
  })
}

for (const delayed of [false, true]) {
  test(`a run in onStepFinish emits nothing (${delayed ? 'after a call' : 'at once'})`, async (t) => {
    const { model } = await scriptedModel(t, [{ text: 'first ' }, { text: 'internal' }, { text: 'second' }])
    const settings = durable(`step_end_${delayed}`, { model }, { publish: 'live' })
    const onStepFinish = async () => {
      if (delayed) await pawl.sleep('1s')
      await ai.streamText({ ...settings, prompt: 'Summarize' }).text
    }
    const run = await serveForwardOnly(t, async () => {
      await ai.streamText({ ...settings, prompt, onStepFinish }).text
      await ai.streamText({ ...settings, prompt }).text
    }).start()
    await run.result()
    assert.equal(await rawText(run), 'first second')
  })
}

test('runs that only overlap with another run are published', async (t) => {
  const { model } = await scriptedModel(t, [{ text: 'x', calls: { wait: order } }, ...Array(4).fill({ text: 'x' })])
  const tools: ai.ToolSet = { wait: inFunction(toolOf(() => pawl.sleep('1h'))) }
  const settings = durable('overlapping', { model, tools }, { publish: 'live' })
  const ask = async (prompt: string) => ai.streamText({ ...settings, prompt }).text
  const run = await serveForwardOnly(t, async () => {
    for await (const delta of ai.streamText({ ...settings, prompt }).textStream)
      if (delta) await Promise.all([ask('a'), ask('b'), pawl.each(['c', 'd'], ask, { limit: 1 })])
  }).start()
  await run.result()
  assert.equal(await rawText(run), 'xxxxx')
})

test('a forward-only function stalls before a streamed model call without one of the three values', async (t) => {
  const { model, requests } = await scriptedModel(t, [])
  for (const publish of [undefined, 'text', 'text-and-tools'] as const) {
    const settings = durable(`undeclared_${publish}`, { model }, { publish })
    const { run } = serveForwardOnly(t, () => ai.streamText({ ...settings, prompt }).text)
    await assert.rejects(run(), /option publish .*'off'.*'checked'.*'live'/)
  }
  const hidden = durable('unreadable', { model, telemetry: { recordOutputs: false } }, { publish: 'checked' })
  await assert.rejects(serveForwardOnly(t, () => ai.streamText({ ...hidden, prompt }).text).run(), /recordOutputs/)
  assert.equal(requests.length, 0)
})

test("publish: 'checked' emits the validated output, and nothing of a rejected or stopped answer", async (t) => {
  const answers = ['{"cents":900}', '{"cents":5,"card":"1234"}', 'this is forbidden'].map((text) => ({ text }))
  const { model } = await scriptedModel(t, [...answers, lookUp, answers[2]!])
  const settings = { ...durable('validated', { model, tools }, { publish: 'checked' }), prompt }
  const output = ai.Output.object({ schema: z.object({ cents: z.number().max(500) }) })
  const guarded = { ...settings, experimental_transform: transforms.guardrail, stopWhen: ai.isStepCount(2) }
  const run = await serveForwardOnly(t, async () => {
    for (const call of [{ ...settings, output }, { ...settings, output }, guarded, guarded])
      await ai.streamText(Object(call)).consumeStream()
  }).start()
  await run.result()
  assert.deepEqual([await rawText(run), (await attemptsOf(run, 'validated.model')).length], ['{"cents":5}', 5])
})

test('a forward-only run that a guardrail has stopped stalls if a deployment removes the guardrail', async (t) => {
  const { model } = await scriptedModel(t, [{ text: 'this is forbidden' }])
  const settings = durable<ai.ToolSet>('stopped', { model }, { publish: 'checked' })
  let experimental_transform = [transforms.guardrail]
  const run = await serveForwardOnly(t, async () => {
    await ai.streamText({ ...settings, prompt, experimental_transform }).consumeStream()
    await pawl.waitFor('ok')
  }).start()
  await kit.advance(0)
  experimental_transform = []
  await run.signal('ok', null)
  await assert.rejects(run.result(), /ends without its error/)
})

test('a forward-only function accepts smoothStream only without its delay', async (t) => {
  const { model } = await scriptedModel(t, [secret, secret])
  const settings = durable('smoothed', { model }, { publish: 'off' })
  let delayInMs: number | null = null
  const { run } = serveForwardOnly(t, () =>
    collect(ai.streamText({ ...settings, prompt, experimental_transform: ai.smoothStream({ delayInMs }) }).textStream),
  )
  assert.deepEqual(await run(), ['account ', '1234'])
  delayInMs = 10
  await assert.rejects(run(), /pass delayInMs: null to smoothStream/)
})

for (const [publish, last] of Object.entries({ off: '', checked: 'account ####', live: 'account 1234' })) {
  test(`an open classic execution survives a deployment that adds publish: '${publish}'`, async (t) => {
    const { model } = await scriptedModel(t, [{ text: 'live;' }, { text: 'pin 1;' }, secret])
    const name = `added_${publish}`
    const settings = durable<ai.ToolSet>(name, { model })
    const fn = pawl.fn(name, { strict: true }, async () => {
      await ai.streamText({ ...settings, prompt }).text
      await ai.streamText({ ...settings, ...redacted }).text
      await pawl.waitFor('deployed')
      return ai.streamText({ ...settings, ...redacted }).text
    })
    await serve(t, () => {}).worker.ready
    const run = await kit.start(fn, undefined)
    await kit.advance(0)
    // One process can declare an agent only once, so the test edits the declaration.
    agents.get(name)!.publish = publish as 'off'
    assert.deepEqual(await pawl.check({ serve: [fn, ...stepsOf(name)] }), [])
    await run.signal('deployed', null)
    assert.deepEqual([await run.result(), await rawText(run)], ['account ####', `live;pin #;${last}`])
  })
}
