// Tests failed tools, interrupted streams, and deployments that skip an approval.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as ai from 'ai'
import { z } from 'zod'
import { durable, inFunction, stepsOf } from '../../dist/esm/ai.js'
import * as pawl from '../../dist/esm/index.js'
import { gate, productionHooks, until } from '../support.js'
import { attemptsOf, inputSchema, kit, order, prompt, serve, testModes, toolOf } from './fixtures.js'
import { type Reply, scriptedModel } from './model-server.js'

const decline = () => Promise.reject(new pawl.Terminal('declined'))

test('a stream with the finish reason "interrupted" is retried', async (t) => {
  const scripted = await scriptedModel(t, [{ text: 'Work' }, { text: 'Working' }])
  const wrapStream: ai.LanguageModelMiddleware['wrapStream'] = async ({ doStream }) => {
    const interrupt = new TransformStream({
      transform(part, controller) {
        if (part.type === 'finish' && scripted.requests.length === 1) part.finishReason = { unified: 'interrupted' }
        controller.enqueue(part)
      },
    })
    return { stream: (await doStream()).stream.pipeThrough(interrupt) }
  }
  const settings = durable('cut', {
    model: ai.wrapLanguageModel({ model: scripted.model, middleware: { wrapStream } }),
  })
  assert.equal(await serve(t, () => ai.streamText({ ...settings, prompt }).text).run(), 'Working')
})

for (const toolCallConcurrency of [1, 3]) {
  testModes(`queued tools wait for a retry, with a concurrency of ${toolCallConcurrency}`, async (t, mode, name) => {
    const { model } = await scriptedModel(t, [{ calls: { a: { order: 'a' }, b: { order: 'b' }, c: { order: 'c' } } }])
    let calls = ''
    const contextSchema = z.custom<{ spent: number }>()
    const pay = ai.tool({
      inputSchema,
      contextSchema,
      execute: async ({ order }) => (calls += order) === 'ab' && decline(),
    })
    const settings = { ...durable(name, { model, tools: { a: pay, b: pay, c: pay } }), toolCallConcurrency, prompt }
    const run = await serve(t, async () => {
      const shared = { spent: 0 }
      return (await ai[`${mode}Text`]({ ...settings, toolsContext: { a: shared, b: shared, c: shared } })).text
    }).start()
    await assert.rejects(run.result(), /declined/)
    await run.retry()
    await run.result()
    assert.equal(calls, 'abbc')
  })
}

testModes('a failed tool drops the callback of another tool, and the chat continues', async (t, mode, name) => {
  const { model } = await scriptedModel(t, [{ calls: { ask: order, fail: order } }, { calls: { lookup: order } }])
  const tools = { ask: inFunction(toolOf(() => pawl.callback())), fail: toolOf(decline), lookup: toolOf(() => 1) }
  const settings = durable(name, { model, tools })
  const run = await serve(t, async () => {
    const messages: ai.ModelMessage[] = [{ role: 'user', content: prompt }]
    const ask = async () => (await ai[`${mode}Text`]({ ...settings, messages })).text
    const error = await ask().catch(String)
    await ask()
    await pawl.waitFor('next')
    return error
  }).start()
  await kit.advance(0)
  assert.doesNotMatch(JSON.stringify(await run.why()), /callback/)
  await run.signal('next', null)
  assert.match(String(await run.result()), /declined/)
})

testModes('a failed tool does not stop a parallel run with the same messages', async (t, mode, name) => {
  const { model } = await scriptedModel(t, [{ calls: { nap: order } }, { calls: { fail: order } }])
  const tools = { nap: inFunction(toolOf(() => pawl.sleep('1m'))), fail: toolOf(decline) }
  const settings = durable(name, { model, tools })
  const { run } = serve(t, async () => {
    const messages: ai.ModelMessage[] = [{ role: 'user', content: prompt }]
    const ask = async () => (await ai[`${mode}Text`]({ ...settings, messages })).text
    return (await Promise.allSettled([ask(), ask()])).map(({ status }) => status).sort()
  })
  assert.deepEqual(await run(), ['fulfilled', 'rejected'])
})

testModes('after a failure, a sub-agent finishes its running step and waits for a retry', async (t, mode, name) => {
  const script: Reply[] = [{ calls: { delegate: order, fail: order } }, { calls: { pay: order } }, { text: 'paid' }]
  const { model, requests } = await scriptedModel(t, script)
  const [started, released] = [gate(), gate()]
  let [payments, failures] = [0, 0]
  const pay = toolOf(() => {
    started.open()
    return released.opened.then(() => ++payments)
  })
  const inner = new ai.ToolLoopAgent(durable(`${name}_inner`, { model, tools: { pay } }))
  const delegate = inFunction(toolOf(async () => (await inner[mode]({ prompt })).text))
  const fail = toolOf(() => failures++ === 0 && started.opened.then(decline))
  const settings = { ...durable(name, { model, tools: { delegate, fail } }), prompt }
  const run = await serve(t, async () => (await ai[`${mode}Text`](settings)).text, productionHooks).fn.start()
  await until(async () => (await attemptsOf(run, `${name}.tool.fail`))[0]?.status.startsWith('FAILED'))
  released.open()
  await assert.rejects(run.result(), /declined/)
  assert.equal(requests.length, 2)
  await run.retry()
  await run.result()
  assert.deepEqual([payments, requests.length], [1, 3])
})

for (const kind of ['callback', 'signal']) {
  testModes(`a tool stalls before a payment that skips a recorded ${kind}`, async (t, mode, name) => {
    const { model } = await scriptedModel(t, [{ calls: { refund: order } }])
    let needsApproval = true
    const pay = pawl.step(`${name}_pay`, () => 1)
    const approval = () => (kind === 'signal' ? pawl.waitFor('approve') : pawl.callback())
    const refund = inFunction(toolOf(async () => (!needsApproval || (await approval())) && pay()))
    const settings = { ...durable(name, { model, tools: { refund } }), prompt }
    const { fn, start } = serve(t, async () => (await ai[`${mode}Text`](settings)).text)
    const run = await start()
    await kit.advance(0)
    needsApproval = false
    const findings = await pawl.check({ serve: [fn, pay, ...stepsOf(name)] })
    await run.terminate()
    assert.match(JSON.stringify(findings), new RegExp(`"stalls":true.*without the recorded ${kind}`))
  })
}

for (const [minLength, expected] of [
  [0, /^\[]$/],
  [5, /"stalls":false.*masked arguments/],
] as const) {
  test(`check reports no change for a masked argument with a minimum length of ${minLength}`, async (t) => {
    const name = `masked${minLength}`
    const { model } = await scriptedModel(t, [{ calls: { pay: { iban: 'DE0123' } } }])
    const pay = ai.tool({ inputSchema: z.object({ iban: z.string().min(minLength) }), execute: () => 1 })
    const settings = { ...durable(name, { model, tools: { pay } }), prompt }
    const { fn, worker, start } = serve(t, () => ai.generateText(settings).then(() => pawl.waitFor('next')))
    await worker.ready
    const { definition } = await kit.client.api.definitions.get({ name: fn.name })
    await kit.client.apply({ ...JSON.parse(definition?.source ?? ''), maskedFields: ['iban'] }, { overwrite: true })
    const run = await start()
    await kit.advance(0)
    const findings = await pawl.check({ serve: [fn, ...stepsOf(name)] })
    await run.terminate()
    assert.match(JSON.stringify(findings), expected)
  })
}

for (const kind of ['callback', 'signal']) {
  test(`a retry after a failed tool continues another tool that waited for a ${kind}`, async (t) => {
    const { model } = await scriptedModel(t, [{ text: 'ok', calls: { ask: order, fail: order, slow: order } }])
    let failures = 0
    const wait = () =>
      kind === 'signal' ? pawl.waitFor('approve', { timeout: '1h' }) : pawl.callback({ timeout: '1h' })
    const tools = {
      // The retry of this step delays the failure of the execution until the wait has been dropped.
      slow: toolOf(() => pawl.attempt().number > 1 || Promise.reject(new pawl.Failure('busy'))),
      ask: inFunction(toolOf(() => wait().catch(String))),
      fail: toolOf(() => failures++ === 0 && decline()),
    }
    const settings = { ...durable(`retry_${kind}`, { model, tools }), prompt }
    const run = await serve(t, async () => (await ai.generateText(settings)).text).start()
    await assert.rejects(run.result(), /declined/)
    await run.retry()
    assert.equal(await run.result(), 'ok')
  })
}
