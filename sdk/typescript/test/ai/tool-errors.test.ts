// Tests the errors and the tokens of tools in forward-only functions.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as ai from 'ai'
import { durable, inFunction, raises, stepsOf } from '../../dist/esm/ai.js'
import * as pawl from '../../dist/esm/index.js'
import { attemptsOf, inputSchema, kit, order, prompt, serveForwardOnly, testModes, toolOf } from './fixtures.js'
import { scriptedModel } from './model-server.js'

class HttpError extends Error {
  readonly client = new (class Client {
    token = 'secret'
  })()
}

class NotFound extends HttpError {
  constructor(readonly details: { order: string; at: Date }) {
    super(`${details.order} does not exist`)
  }
}

const details = { ...order, at: new Date(0) }
const payCall = { calls: { pay: order } }
const ok = { text: 'ok' }
const throwing = (error: unknown) => toolOf(() => Promise.reject(error))
const usageCalls = async (run: pawl.Execution<unknown>, name: string) =>
  (await attemptsOf(run, `${name}.model`)).filter(({ ref }) => ref.endsWith('__usage'))

testModes('the framework gets Terminal and declared errors, with their classes', async (t, mode, name) => {
  const declined = new pawl.Terminal('no funds', { type: 'Declined', data: { cents: 5 } })
  const decline: (input: typeof order) => Promise<string> = () => Promise.reject(declined)
  const charge = pawl.step(`${name}_charge`, decline)
  const tools = {
    find: raises(throwing(new NotFound(details)), HttpError, NotFound),
    findInFunction: inFunction(raises(throwing(new NotFound(details)), NotFound)),
    pay: throwing(declined),
    payInFunction: raises(inFunction(throwing(declined)), NotFound),
    step: ai.tool({ inputSchema, execute: charge }),
  }
  const calls = Object.fromEntries(Object.keys(tools).map((tool) => [tool, order]))
  const { model, toolResults } = await scriptedModel(t, [{ calls }, ok])
  const settings = durable(name, { model, tools }, { publish: 'off' })
  const run = await serveForwardOnly(t, async () => {
    const seen: Record<string, unknown> = {}
    await (
      await new ai.ToolLoopAgent(settings)[mode]({
        prompt,
        onToolExecutionEnd({ toolCall, toolOutput }) {
          const { error } = Object(toolOutput)
          if (error instanceof NotFound) seen[toolCall.toolName] = error.details.at.getTime()
          if (error instanceof pawl.Terminal) seen[toolCall.toolName] = [error.type, error.data]
        },
      })
    ).text
    await pawl.sleep('1m')
    return seen
  }).start()
  const terminal = ['Declined', { cents: 5 }]
  assert.deepEqual(await run.result(), {
    ...{ find: 0, findInFunction: 0 },
    ...{ pay: terminal, payInFunction: terminal, step: terminal },
  })
  assert.deepEqual(
    toolResults()?.map((text) => text.replace(/^\w+: /, '')),
    [...Array(2).fill('o-7 does not exist'), ...Array(3).fill('no funds')],
  )
  const [{ output } = { output: {} }] = await attemptsOf(run, `${name}.tool.find`)
  assert.match(JSON.stringify(output), /"type":"NotFound"/)
  assert.doesNotMatch(JSON.stringify(output), /secret/)
})

testModes('any other error of a tool waits with one key, and the model never sees it', async (t, mode, name) => {
  const { model, requests, toolResults } = await scriptedModel(t, [payCall, ok])
  const keys = new Set<string>()
  let down = true
  const pay = toolOf(() => {
    keys.add(pawl.attempt().idempotencyKey)
    if (down) throw new DOMException('the payment has timed out', 'TimeoutError')
    return 'paid'
  })
  const agent = new ai.ToolLoopAgent(
    durable(name, { model, tools: { pay: raises(pay, NotFound) } }, { publish: 'off' }),
  )
  const run = await serveForwardOnly(t, async () => (await agent[mode]({ prompt })).text).start()
  assert.match((await kit.waitForStall(run))[0].text, /payment has timed out/)
  assert.equal(requests.length, 1)
  down = false
  await kit.advance('12h') // The attempts have used no tokens, so the call is not parked.
  assert.deepEqual([await run.result(), keys.size, toolResults()], ['ok', 1, ['paid']])
})

testModes('resolve takes the plain return value of a tool', async (t, mode, name) => {
  const { model, toolResults } = await scriptedModel(t, [payCall, ok])
  const agent = new ai.ToolLoopAgent(
    durable(name, { model, tools: { pay: throwing(new Error('down')) } }, { publish: 'off' }),
  )
  const run = await serveForwardOnly(t, async () => (await agent[mode]({ prompt })).text).start()
  const [stall] = await kit.waitForStall(run)
  await run.resolve(stall.callId, { result: { receipt: 'r-17', types: 7 } })
  assert.equal(await run.result(), 'ok')
  assert.match(JSON.stringify(toolResults()), /r-17/)
})

test('a failure of a call with onError ends the run instead of reaching the model', async (t) => {
  const { model, requests } = await scriptedModel(t, [payCall, payCall])
  const charge = pawl.step('flaky_charge', { retries: 0 }, () => Promise.reject(new Error('timed out')))
  const agents = [
    durable('raised_step', { model, tools: { pay: throwing(new Error('timed out')) } }, { onError: 'raise' }),
    durable('raised_call', { model, tools: { pay: inFunction(toolOf(() => charge.options({ onError: 'raise' })())) } }),
  ]
  const { run } = serveForwardOnly(t, async () => {
    const errors = []
    for (const settings of agents) {
      const result = new ai.ToolLoopAgent(settings).generate({ prompt })
      errors.push(await result.catch((error) => error instanceof pawl.StepFailed && error.message))
    }
    return errors
  })
  assert.deepEqual([await run(), requests.length], [['timed out', 'timed out'], 2])
})

test('a refused step in a longer tool ends the run, so the model cannot repeat its payment', async (t) => {
  const { model, requests } = await scriptedModel(t, [payCall])
  let payments = 0
  const charge = pawl.step('first_charge', () => ++payments)
  const ship = pawl.step('refused_shipment', () => Promise.reject(new pawl.Terminal('sold out')))
  const agent = new ai.ToolLoopAgent(
    durable('longer', { model, tools: { pay: inFunction(toolOf(() => charge().then(() => ship()))) } }),
  )
  const { run } = serveForwardOnly(t, () =>
    agent.generate({ prompt }).catch((error) => error instanceof pawl.StepFailed),
  )
  assert.deepEqual([await run(), payments, requests.length], [true, 1, 1])
})

test('a bug in a tool that is function code stalls, even if the caller catches errors', async (t) => {
  const { model, requests } = await scriptedModel(t, [payCall])
  const agent = new ai.ToolLoopAgent(durable('bug', { model, tools: { pay: inFunction(throwing(new Error('typo'))) } }))
  const { run } = serveForwardOnly(t, () => agent.generate({ prompt }).catch(() => 'fallback'))
  await assert.rejects(run(), /stalled: .*typo/)
  assert.equal(requests.length, 1)
})

test('a replay stalls if the tool no longer declares the recorded class', async (t) => {
  const { model } = await scriptedModel(t, [payCall])
  let pay = raises(throwing(new NotFound(details)), NotFound)
  durable('undeclared', { model, tools: { pay } })
  const run = await serveForwardOnly(t, async () => {
    await ai.generateText({ ...durable('undeclared', { model, tools: { pay } }), prompt })
    await pawl.waitFor('ok')
  }).start()
  await kit.advance(0)
  pay = throwing(new NotFound(details))
  await run.signal('ok', null)
  await assert.rejects(run.result(), /error of the class NotFound; pass a class with that name to raises/)
})

test('raises refuses declarations that it cannot honour', () => {
  const tool = toolOf(() => 1)
  const step = pawl.step('plain_step', () => 1)
  assert.throws(() => raises(tool, Error), /subclasses of Error/)
  assert.throws(() => raises({ execute: step }, NotFound), /throw pawl.Terminal in its body/)
  assert.throws(() => raises(raises(tool, NotFound), class NotFound extends Error {}), /two classes with the name/)
})

for (const ending of ['result', 'Terminal', 'failure']) {
  test(`the tokens of all attempts of a tool count at once if it ends with a ${ending}`, async (t) => {
    const { model } = await scriptedModel(t, [payCall, ok, ok])
    const checkpoints: unknown[] = []
    const pay = toolOf(async () => {
      checkpoints.push(pawl.lastCheckpoint())
      await ai.generateText({ model, prompt })
      pawl.checkpoint({ page: 1 })
      if (pawl.attempt().number === 1 || ending === 'failure') throw new Error('down')
      if (ending === 'Terminal') throw new pawl.Terminal('declined')
    })
    const name = `tokens_${ending}`
    const settings = durable(name, { model, tools: { pay } }, { onError: 'raise', tools: { pay: { retries: 1 } } })
    const body = () =>
      ai.generateText({ ...settings, prompt }).then(
        () => false,
        (error) => error instanceof pawl.StepFailed,
      )
    const run = await serveForwardOnly(t, body).start()
    assert.deepEqual([await run.result(), checkpoints], [ending === 'failure', [undefined, { page: 1 }]])
    assert.deepEqual(
      (await usageCalls(run, name)).map(({ input, output }) => [input, output]),
      [[{ operation: 'usage', call: 'call_1_0' }, { usage: { input: 20, output: 10, total: 30 } }]],
    )
  })
}

test('a tool whose attempts use tokens is parked after five retries, and a crash keeps its tokens', async (t) => {
  const { model, requests } = await scriptedModel(t, [payCall, ...Array(8).fill(ok)])
  const pay = toolOf(async () => {
    await ai.generateText({ model, prompt })
    if (requests.length <= 7) throw new Error('down')
    await pawl.flush()
    if (requests.length === 8) kit.crashAfter(stepsOf('costly')[1]!)
  })
  const settings = durable('costly', { model, tools: { pay } })
  const run = await serveForwardOnly(t, async () => (await ai.generateText({ ...settings, prompt })).text).start()
  await kit.waitForStall(run)
  await kit.advance('12h')
  await kit.waitForStall(run)
  assert.equal(requests.length, 7)
  await run.retry()
  await kit.waitForStall(run)
  await kit.advance('1m')
  await run.result()
  assert.equal(Object((await usageCalls(run, 'costly'))[0]?.output.usage).total, 8 * 15)
})

testModes('a tool can read its idempotency key, but its plain sub-agent cannot', async (t, mode, name) => {
  const delegateCall = { calls: { delegate: order } }
  const { model } = await scriptedModel(t, [delegateCall, ok, delegateCall, payCall, ok])
  const keys: string[] = []
  const pay = toolOf(() => keys.push(pawl.attempt().idempotencyKey))
  const delegate = toolOf(async () => {
    const result = await ai[`${mode}Text`]({ model, prompt, tools: { pay } })
    if (await result.text) keys.push(pawl.attempt().idempotencyKey)
  })
  const agent = new ai.ToolLoopAgent(durable(name, { model, tools: { delegate } }))
  const run = await serveForwardOnly(t, async () => (await agent.generate({ prompt })).text).start()
  await assert.rejects(run.result(), /a sub-agent without durable\(\) would share/)
  assert.equal(keys.length, 1)
})
