// Tests deployments that change an agent after one of its runs has finished.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as ai from 'ai'
import { z } from 'zod'
import { durable, stepsOf } from '../../dist/esm/ai.js'
import * as pawl from '../../dist/esm/index.js'
import { work } from '../support.js'
import { kit, order, prompt, serve, testModes, toolOf } from './fixtures.js'
import { transforms } from './generated-agents.js'
import { scriptedModel } from './model-server.js'

const offer = (fields: z.ZodRawShape = {}) => ai.Output.object({ schema: z.object({ cents: z.number(), ...fields }) })
const answer = { text: '{"cents":1000}' }
const refundCall = { calls: { refund: order } }

testModes('a finished run keeps its output, or stalls before any effect', async (t, mode, name) => {
  const { model, requests } = await scriptedModel(t, [refundCall, answer])
  const effects: unknown[] = []
  const pay = pawl.step(`${name}_pay`, (output: object) => effects.push(output))
  const id = z.string().default(() => crypto.randomUUID())
  const settings = { ...durable(name, { model, tools: { refund: toolOf(() => 1) } }), stopWhen: ai.isStepCount(5) }
  let edit = {}
  const { fn, start } = serve(t, async () => {
    const ask = async () => (await ai[`${mode}Text`]({ ...settings, prompt, output: offer({ id }), ...edit })).output
    const output = await ask().catch(() => ({ fallback: true }))
    await pay(output)
    await pawl.waitFor('approve')
    await pay(output)
  })
  const run = await start()
  await kit.advance(0)
  const check = async () => JSON.stringify(await pawl.check({ serve: [fn, pay, ...stepsOf(name)] }))
  assert.equal(await check(), '[]')
  for (const [reason, change] of [
    ['schema now rejects', { output: offer({ id, reason: z.string() }) }],
    ['schema now rejects', { output: offer({ id, cents: z.number().refine((cents) => cents < 5) }) }],
    ['other fields or types', { output: offer({ id, unit: z.string().default('EUR') }) }],
    ['other fields or types', { output: offer({ id, cents: z.number().transform(String) }) }],
    ['another output schema', { output: undefined }],
    ['ends after 1 of its 2 model calls', { stopWhen: ai.isStepCount(1) }],
    ['ends after 1 of its 2 model calls', { stopWhen: () => assert.fail('over budget') }],
  ] as const) {
    edit = change
    assert.match(await check(), new RegExp(`"stalls":true.*${reason}`))
  }
  edit = { output: offer({ id, cents: z.number().transform((cents) => cents * 90) }) }
  await run.signal('approve', null)
  await run.result()
  assert.deepEqual([effects, requests.length], [[effects[0], effects[0]], 2])
})

testModes('a strict function accepts generated defaults, but no random value in a hook', async (t, mode, name) => {
  const { model } = await scriptedModel(t, [refundCall, answer, answer])
  const id = z.string().default(() => crypto.randomUUID())
  const refund = ai.tool({ inputSchema: z.object({ id }), execute: () => Math.random() })
  const settings = { ...durable(name, { model, tools: { refund } }), prompt, stopWhen: ai.isStepCount(2) }
  const fn = pawl.fn(name, { strict: true }, async (draws: boolean) => {
    const onEnd = () => void (draws && Math.random())
    await (
      await ai[`${mode}Text`]({ ...settings, output: offer({ id }), onEnd })
    ).output
  })
  work(t, { serve: [fn, ...stepsOf(name)] })
  await kit.run(fn, false)
  await assert.rejects(kit.run(fn, true), /draws a random value/)
})

testModes('a higher step limit does not resume a finished run', async (t, mode, name) => {
  const { model, requests } = await scriptedModel(t, [refundCall, refundCall])
  let [refunds, limit] = [0, 1]
  const tools = { refund: toolOf(() => ++refunds) }
  const settings = durable(name, { model, tools, telemetry: { isEnabled: false } })
  const run = await serve(t, async () => {
    await (
      await ai[`${mode}Text`]({ ...settings, prompt, stopWhen: ai.isStepCount(limit) })
    ).text
    await pawl.waitFor('next')
  }).start()
  await kit.advance(0)
  limit = 5
  await run.signal('next', null)
  await assert.rejects(run.result(), /has finished, but now calls the model again/)
  assert.deepEqual([refunds, requests.length], [1, 1])
})

test('a finished run gets no new tool call, text or valid output, unless its end is dropped', async (t) => {
  const { model } = await scriptedModel(t, [{ ...refundCall, text: 'account 12' }, answer])
  const refund = toolOf(() => 1)
  const settings = durable('ended', { model, tools: { refund: { ...refund, execute: undefined } as ai.Tool } })
  let [first, second] = [{}, {}]
  const body = async () => {
    await ai.streamText({ ...settings, prompt, ...first }).text
    await ai.generateText({ ...settings, prompt, output: offer({ reason: z.string() }), ...second }).catch(String)
    await pawl.waitFor('next')
  }
  const { fn, start } = serve(t, body)
  const run = await start()
  await kit.advance(0)
  const check = async (code = fn) => JSON.stringify(await pawl.check({ serve: [code, ...stepsOf('ended')] }))
  first = durable('ended', { model, tools: { refund } })
  assert.match(await check(), /"stalls":true.*calls another tool/)
  first = { experimental_transform: transforms.redact }
  assert.match(await check(), /"stalls":true.*has another text/)
  first = {}
  second = { output: offer() }
  assert.match(await check(), /"stalls":true.*accepts its invalid answer/)
  assert.equal(await check(pawl.fn(fn.name, { dropped: ['end.ended'] }, body as () => unknown)), '[]')
  await run.terminate()
})

test('the removal of a guardrail does not run the tool that it has stopped', async (t) => {
  const { model } = await scriptedModel(t, [{ ...refundCall, text: 'forbidden' }])
  let refunds = 0
  const settings = durable<ai.ToolSet>('guarded', { model, tools: { refund: toolOf(() => ++refunds) } })
  const experimental_transform = [transforms.guardrail]
  const run = await serve(t, async () => {
    await ai.streamText({ ...settings, prompt, experimental_transform }).consumeStream()
    await pawl.waitFor('next')
  }).start()
  await kit.advance(0)
  experimental_transform.pop()
  await run.signal('next', null)
  await assert.rejects(run.result(), /has finished, but now calls another tool/)
  assert.equal(refunds, 0)
})

test('a new schema that rejects the newest record stalls instead of compensating', async (t) => {
  const { model, requests } = await scriptedModel(t, [answer])
  const settings = durable('newest', { model })
  const { run } = serve(t, async () => {
    const output = offer(requests.length > 0 ? { reason: z.string() } : {})
    return (await ai.generateText({ ...settings, prompt, output })).output
  })
  await assert.rejects(run(), /stalled.*schema now rejects/s)
})

test('a retry accepts a fixed limit and schema, and a rerun gets a new output', async (t) => {
  const { model } = await scriptedModel(t, [refundCall, answer, { text: '{"cents":5}' }])
  const settings = durable('repaired', { model, tools: { refund: toolOf(() => 1) } })
  const pay = pawl.step('repaired_pay', (cents: number) => cents)
  let [limit, output] = [1, offer({ reason: z.string() })]
  const run = await serve(t, async () => {
    const result = await ai.generateText({ ...settings, prompt, output, stopWhen: ai.isStepCount(limit) })
    return pay(Number(result.output.cents))
  }).start()
  await assert.rejects(run.result(), { type: 'AI_NoOutputGeneratedError' })
  limit = 2
  await run.retry()
  await assert.rejects(run.result(), { type: 'AI_NoObjectGeneratedError' })
  output = offer()
  await run.retry()
  assert.equal(await run.result(), 1000)
  await run.rerun({ from: 'repaired.model__2' })
  assert.equal(await run.result(), 5)
})

testModes('the advice for a new output field repeats no effect', async (t, mode, name) => {
  const { model, requests } = await scriptedModel(t, [answer, answer])
  const effects: unknown[] = []
  const pay = pawl.step(`${name}_pay`, (output: object) => effects.push(output))
  const settings = durable(name, { model })
  let hasNote: () => boolean
  const fn = pawl.fn(name, { strict: true }, async () => {
    const output = offer(hasNote() ? { note: z.string().default('new') } : {})
    await pay(await (await ai[`${mode}Text`]({ ...settings, prompt, output })).output)
    await pawl.waitFor('next')
  })
  work(t, { serve: [fn, pay, ...stepsOf(name)] })
  for (const fix of [() => false, () => pawl.since('note')]) {
    hasNote = () => false
    const run = await kit.start(fn, undefined)
    await kit.advance(0)
    hasNote = () => true
    const findings = await pawl.check({ serve: [fn, pay, ...stepsOf(name)] })
    assert.match(JSON.stringify(findings), /"stalls":true.*restore the agent.*pawl.since(?!.*dropped)/)
    hasNote = fix
    await run.signal('next', null)
    await run.result()
  }
  assert.deepEqual([effects, requests.length], [[{ cents: 1000 }, { cents: 1000 }], 2])
})
