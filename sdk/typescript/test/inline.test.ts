// Inline steps, terminal errors and tool declarations. The conformance suite covers failovers and deployments.
import assert from 'node:assert/strict'
import { after, test } from 'node:test'
import * as v from 'valibot'
import { z } from 'zod'
import * as pawl from '../dist/esm/index.js'
import { spec } from '../dist/esm/spec.js'
import { testKit } from '../dist/esm/testing.js'
import { startProxy } from './proxy.js'
import { collect, gate, productionHooks, recorder, until, work } from './support.js'

const kit = await testKit(undefined, { serve: [] })
after(() => kit.close())
const think = pawl.inlineStep<number>('think', { retries: { delay: 0 } })
const secondAttempt = (value: number) => () => (pawl.attempt().number > 1 ? value : Promise.reject(new Error('down')))

test('a queued attempt finds its own closure by a replay that logs nothing', async (t) => {
  const logger = recorder()
  const parallel = pawl.fn('parallel', () => {
    pawl.log.info('started')
    return pawl.each([1, 2, 3], (n) => think(secondAttempt(n)))
  })
  work(t, { serve: [parallel, think], logger })
  kit.crashAfter(think)
  const run = await kit.start(parallel, undefined)
  assert.deepEqual(await run.result(), [1, 2, 3])
  assert.deepEqual((await collect(run.tasks())).at(-1)?.input, {})
  assert.equal(logger.lines.filter((line) => line === 'started').length, 1)
})

test('a loaded function needs no replay, and the kit exposes a closure that changes a variable', async (t) => {
  let runs = 0
  const mutating = pawl.fn('mutating', async () => {
    let attempts = 0
    runs++
    await think(() => secondAttempt(++attempts)())
    return attempts
  })
  const worker = work(t, { serve: [mutating, think], hooks: productionHooks })
  assert.deepEqual([await mutating.run(), runs], [2, 1])
  await worker.stop()
  work(t, { serve: [mutating, think] })
  assert.equal(await kit.run(mutating, undefined), 0)
})

test('the replay for a closure stops before later results and guards', async (t) => {
  const recorded = gate()
  const echo = pawl.step('echo', (n: number) => n)
  const release = pawl.step('release', () => recorded.open())
  const overtaken = pawl.fn('overtaken', async () => {
    let n = 1
    const slow = think(() => recorded.opened.then(secondAttempt(n)))
    n = await echo(2)
    if (pawl.since('later')) await release()
    return slow
  })
  work(t, { serve: [overtaken, think, echo, release] })
  assert.equal(await kit.run(overtaken, undefined), 1)
})

test('a closure is found if its record follows a guard that the code reaches later', async (t) => {
  let deployed = false
  const guarded = pawl.fn('guarded', async () => {
    const answer = deployed && think(() => 7)
    await pawl.waitFor('first')
    pawl.since('change')
    await pawl.waitFor('second')
    return answer
  })
  work(t, { serve: [guarded, think] })
  const run = await kit.start(guarded, undefined)
  await run.signal('first', null)
  await kit.advance(0)
  deployed = true
  await run.signal('second', null)
  assert.equal(await run.result(), 7)
})

test('a worker without the function stalls the step, and one without the step warns', async (t) => {
  const logger = recorder()
  const split = pawl.fn('split', () => think(() => 1))
  work(t, { serve: [split], logger })
  const worker = work(t, { serve: [think] })
  await assert.rejects(kit.run(split, undefined), /inline step think: .* not serve version 1 of the function split/)
  await worker.stop()
  assert.match(logger.lines.join(), /inline step think, which this worker does not serve/)
})

for (const [attempt, hooks] of Object.entries({ local: productionHooks, queued: {} })) {
  test(`a stall and an unload run no cleanup code during a ${attempt} attempt`, async (t) => {
    const [started, stalled, finish] = [gate(), gate(), gate()]
    const hold = pawl.inlineStep<boolean>(`hold_${attempt}`)
    let broken = true
    const holder = pawl.fn(`holder_${attempt}`, async () => {
      let open = true
      try {
        const held = hold(() => {
          started.open()
          return finish.opened.then(() => open)
        })
        await pawl.waitFor('proceed')
        if (broken) pawl.setState(1 as never)
        return await held
      } finally {
        open = false
      }
    })
    work(t, { serve: [holder, hold], hooks: { ...hooks, stalled: stalled.open } })
    const run = await holder.start()
    await started.opened
    await run.signal('proceed', null)
    await stalled.opened
    broken = false
    await until(async () => (await collect(run.tasks())).some(({ reason }) => reason))
    finish.open()
    await kit.advance('1m')
    assert.equal(await run.result(), true)
  })
}

for (const [before, edited, reason] of [
  ['inline', 'ordinary', /this worker declares pay_inline without pawl.inlineStep/],
  ['ordinary', 'inline', /an ordinary step; declare it with pawl.step/],
] as const) {
  test(`a queued ${before} step waits while its worker declares it as ${edited}`, async (t) => {
    const ran: string[] = []
    const steps = {
      inline: pawl.inlineStep(`pay_${before}`),
      ordinary: pawl.step(`pay_${before}`, () => ran.push('ordinary')),
    }
    const payer = pawl.fn(`payer_${before}`, () =>
      before === 'inline' ? steps.inline(() => ran.push('inline')) : steps.ordinary(),
    )
    const hooks = { stalled() {} }
    await work(t, { serve: [payer], hooks }).ready
    const worker = work(t, { serve: [steps[edited]], hooks })
    const run = await payer.start()
    await until(async () => ran.length > 0 || reason.test(JSON.stringify(await run.why())))
    assert.equal(ran.length, 0)
    await worker.stop()
    await work(t, { serve: [payer, steps[before]], hooks }).ready
    await kit.advance('1m')
    assert.deepEqual([await run.result(), ran], [1, [before]])
  })
}

test('schemas, mocks and declared compensations apply, and a registered error fails the function', async (t) => {
  class LimitExceeded extends Error {}
  pawl.terminalErrors(LimitExceeded)
  const undone: unknown[] = []
  const compensation = pawl.step('unbook', (input: object) => undone.push(input))
  const book = pawl.inlineStep('book', { compensation, output: z.string().transform((text) => new Date(text)) })
  const limited = pawl.fn('limited', async () => {
    throw new LimitExceeded(`${(await book(() => '2020-01-01', { seat: 7 })).getUTCFullYear()}`)
  })
  work(t, { serve: [limited, book, compensation] })
  const inputs = kit.mock(book, () => '2030-01-01')
  await assert.rejects(kit.run(limited, undefined), { status: 'FAILED', type: 'LimitExceeded', errorMessage: '2030' })
  assert.deepEqual([inputs, undone], [[{ seat: 7 }], [{ seat: 7 }]])
  assert.deepEqual(await book(() => '2020-01-01'), new Date('2020-01-01'))
})

test('misuse of an inline step is refused', async (t) => {
  assert.throws(() => pawl.terminalErrors(Error), /subclasses of Error/)
  assert.throws(() => pawl.inlineStep('a', { compensation: think }), /think cannot be a compensation/)
  assert.throws(() => pawl.compensate(think, () => 1), /think cannot be a compensation/)
  assert.throws(() => pawl.inlineStep('a', (() => 1) as never), /pass the closure to each call/)
  assert.throws(() => think(Promise.resolve(1) as never), /needs a closure/)
  const late = pawl.fn('late', () => pawl.inlineStep('a')(() => 1))
  work(t, { serve: [late, think] })
  await assert.rejects(kit.run(late, undefined), /declare it outside the function/)
  await assert.rejects(kit.run(pawl.remoteStep('think'), {}), /inline step think: it was started as a job/)
})

test('an older server gets no inline step, tool or supplied result', async (t) => {
  const proxy = await startProxy(t, kit.address)
  // A node, unlike a restarting proxy, names its cluster.
  const notFound = { ':status': 404, 'pawl-cluster': (await kit.client.api.cluster.status()).clusterId }
  const older = () => {
    proxy.intercepts.set('Features', (stream) => stream.resume().respond(notFound, { endStream: true }))
    return { address: proxy.address, discovery: false }
  }
  const tool = pawl.fn('new_tool', { tool: { description: 'Does nothing.' } }, () => 1)
  await assert.rejects(work(t, { ...older(), serve: [tool] }).stopped, /not support tools/)
  await assert.rejects(new pawl.Client(older()).execution('1').rerun({ result: null }), /not support rerun result/)
  const plain = pawl.inlineStep('plain')
  const early = pawl.fn('early', () => plain(() => 1))
  const stall = new Promise<pawl.Stall>((onStall) => work(t, { ...older(), serve: [early, plain], onStall }))
  const run = await early.start()
  assert.match((await stall).message, /not support inline steps/)
  await run.terminate()
})

const tool = { description: 'Refund an order.' }
const input = z.object({ order: z.string().describe('The order number') })

async function mcp(method: string, params = {}) {
  const response = await fetch(`http://${kit.address.replace('http://', '')}/mcp`, {
    method: 'POST',
    headers: { 'content-type': 'application/json', accept: 'application/json, text/event-stream' },
    body: JSON.stringify({ jsonrpc: '2.0', id: 1, method, params }),
  })
  return ((await response.json()) as { result: { tools: { name: string }[]; content: { text: string }[] } }).result
}

test('functions, methods and requests are tools until a deployment removes the option', async (t) => {
  const listed = async (name: string) => (await mcp('tools/list')).tools.find((tool) => tool.name === name)
  const wallet = pawl.entity('Wallet', {}, { pay: pawl.method({ tool, input }, (_, { order }) => order) })
  const options = { tool, input: input.shape.order, output: z.string() }
  pawl.request('refund', 'amend', { tool, input })
  await work(t, { serve: [wallet, pawl.fn('refund', options, (order) => `refunded ${order}`)] }).ready
  for (const name of ['refund', 'refund_amend', 'Wallet_pay']) {
    for (const text of [/Refund an order/, /The order number/]) assert.match(JSON.stringify(await listed(name)), text)
  }
  const { content } = await mcp('tools/call', { name: 'refund', arguments: { result: 'o-7' } })
  assert.match(content[0]?.text ?? '', /refunded o-7/)
  await pawl.register({ serve: [pawl.fn('refund', () => 1)] })
  assert.equal(await listed('refund'), undefined)
})

test("a tool's schema describes the stored input, or the declaration fails", () => {
  const schemaOf = (input: pawl.Schema, inputSchema?: object) =>
    JSON.parse(pawl.fn('f', { tool: { ...tool, inputSchema }, input }, () => 1)[spec].tool?.inputSchema ?? '')
  const tree: z.ZodType = z.array(z.lazy(() => tree))
  assert.deepEqual(schemaOf(z.string()).properties, { result: { type: 'string' } })
  assert.deepEqual(schemaOf(tree).properties.result.items, { $ref: '#/properties/result' })
  assert.equal(schemaOf(z.union([input, z.object({})])).type, 'object')
  assert.equal(schemaOf(input).additionalProperties, false)
  assert.equal(schemaOf(z.object({ lines: z.array(input) })).properties.lines.items.additionalProperties, false)
  assert.deepEqual(schemaOf(z.looseObject({})).additionalProperties, {})
  assert.deepEqual(schemaOf(v.object({}), { type: 'object' }), { type: 'object' })
  assert.deepEqual(schemaOf(input, z.toJSONSchema(input)).required, ['order'])
  assert.throws(() => schemaOf(v.object({})), /Standard JSON Schema; set tool.inputSchema/)
  assert.throws(() => schemaOf(input, input), /tool.inputSchema must be a JSON Schema/)
  assert.throws(() => schemaOf(input.nullable()), /always be an object, or never/)
  assert.throws(() => pawl.fn('f', { tool }, (n: number) => n), /inline.test.js.*must describe its input/)
  assert.throws(() => pawl.fn('f', { tool: true as never }, () => 1), /tool needs a description/)
})

test('allowUndeclaredArguments drops the arguments that a host adds, also in nested objects', async (t) => {
  const open = { tool: { ...tool, allowUndeclaredArguments: true } }
  const echo = pawl.fn('echo', { ...open, input: z.object({ line: input }) }, (value) => value)
  const exact = pawl.fn('exact', { ...open, input: z.strictObject({}) }, () => 1)
  await work(t, { serve: [echo, exact] }).ready
  const call = async (name: string, args: object) =>
    (await mcp('tools/call', { name, arguments: args })).content[0]?.text
  assert.equal(await call('echo', { line: { order: 'o-7', trace: 1 }, sessionId: 's' }), '{"line":{"order":"o-7"}}')
  assert.match(String(await call('exact', { sessionId: 's' })), /sessionId/)
  const declare = (options: object) => pawl.fn('f', { tool: { ...tool, ...options }, input }, () => 1)
  assert.throws(
    () => declare({ allowUndeclaredArguments: 1 }),
    /allowUndeclaredArguments is 1, but must be true or false/,
  )
  assert.throws(() => declare({ ...open.tool, inputSchema: {} }), /cannot change tool.inputSchema/)
})

test('a worker warns once about the tools that reject undeclared arguments by default', async (t) => {
  const declare = (name: string, schema: pawl.Schema, options = {}) =>
    pawl.fn(name, { tool: { ...tool, ...options }, input: schema }, () => 1)
  pawl.request('chosen', 'amend', { tool, input })
  const serve = [
    declare('unset', input),
    declare('chosen', input, { allowUndeclaredArguments: false }),
    declare('allowed', input, { allowUndeclaredArguments: true }),
    declare('own_schema', input, { inputSchema: { type: 'object' } }),
    declare('strict_object', z.strictObject({})),
    declare('loose_object', z.looseObject({})),
    declare('scalar', z.string()),
    pawl.entity('Purse', {}, { pay: pawl.method({ tool, input }, () => 1) }),
  ]
  const logger = recorder()
  await Promise.all([work(t, { serve, logger }).ready, work(t, { serve, logger }).ready])
  assert.equal(logger.lines.length, 1)
  assert.match(String(logger.lines[0]), /arguments: unset, chosen.amend, Purse.pay; set tool.allowUndeclaredArguments/)
  const { content } = await mcp('tools/call', { name: 'chosen', arguments: { order: 'o-7', sessionId: 's' } })
  assert.match(content[0]?.text ?? '', /sessionId/)
})
