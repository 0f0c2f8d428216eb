// Covers the parts of requests, entities, callbacks and call options that the conformance suite cannot express.
import assert from 'node:assert/strict'
import { after, test } from 'node:test'
import { z } from 'zod'
import * as pawl from '../dist/esm/index.js'
import { database } from '../dist/esm/postgres.js'
import { StepEnvironment, testKit } from '../dist/esm/testing.js'
import { collect, recorder, until, work } from './support.js'

const kit = await testKit(undefined, { serve: [] })
after(() => kit.close())

const echo = pawl.step('echo', (text: string) => text)
const badRequest = (errorMessage: RegExp) => ({ name: 'ExecutionFailed', type: 'BadRequest', errorMessage })
const modes = { loaded: { eagerReplay: false, keepMillis: 60_000 }, replayed: {} }

/** Returns worker options that collect stalls instead of failing the test. */
function expectingStalls() {
  const stalls: string[] = []
  return { stalls, hooks: { stalled: (_: string, reason: string) => void stalls.push(reason) } }
}

for (const [mode, hooks] of Object.entries(modes)) {
  test(`a malformed request without a schema is rolled back in a ${mode} function`, async (t) => {
    const add = pawl.request<{ sku: string }, number>(`cart_${mode}`, 'add', { starts: true })
    const cart = pawl.fn(`cart_${mode}`, async () => {
      for (let count = 1; count <= 2; count++) {
        const request = await pawl.race(
          () => add.wait(),
          () => pawl.waitFor<never>('never'),
        )
        request.reply(count)
        await Promise.all([echo('queued before the error'), echo(request.value.sku.trim())])
      }
    })
    const logger = recorder()
    work(t, { serve: [cart, echo], hooks, logger })
    const target = add.to({ key: 'a', start: null })
    assert.equal(await target.run({ sku: 'pen' }), 1)
    await assert.rejects(target.run({} as never), badRequest(/TypeError.*trim/))
    assert.equal(await target.run({ sku: 'ink' }), 2)
    const execution = await cart.find('a')
    await execution.result()
    assert.equal((await collect(execution.tasks())).filter(({ name }) => name === 'echo').length, 4)
    assert.match(logger.lines.join(), /no input schema[^]*interaction.test.js/)
  })

  test(`a loop around Promise.race loses no request in a ${mode} function`, async (t) => {
    const input = z.string().refine(async (text) => text !== 'bad')
    const note = pawl.request(`notes_${mode}`, 'note', { input, reply: false })
    const notes = pawl.fn(`notes_${mode}`, async () => {
      const seen: string[] = []
      while (seen.length < 5) {
        const { value } = await Promise.race([note.wait(), pawl.waitFor<{ value: string }>('note')])
        seen.push(await echo(value))
      }
      return seen.sort()
    })
    work(t, { serve: [notes, echo], hooks })
    const execution = await kit.start(notes, undefined)
    const target = note.to({ id: execution.id })
    await execution.signal('note', { value: 'a' })
    await assert.rejects(target.run('bad'), { type: 'BadRequest' })
    assert.deepEqual(await Promise.all([target.run('b'), target.run('c')]), [null, null])
    await execution.signal('note', { value: 'd' })
    await target.run('e')
    assert.deepEqual(await execution.result(), ['a', 'b', 'c', 'd', 'e'])
  })
}

test('a function validates more requests than one report can hold', async (t) => {
  const square = pawl.request('batch', 'square', { input: z.number(), output: z.number() })
  const numbers = Array.from({ length: 200 }, (_, i) => i)
  const batch = pawl.fn('batch', () => pawl.each(numbers, () => square.wait().then((r) => r.reply(r.value ** 2))))
  await pawl.register({ serve: [batch] })
  const target = square.to({ id: (await batch.start()).id })
  const bad = await target.start('one' as never)
  const calls = await Promise.all(numbers.map((n) => target.start(n)))
  work(t, { serve: [batch] })
  await assert.rejects(bad.result(), badRequest(/expected number/))
  assert.deepEqual(
    await Promise.all(calls.map((call) => call.result())),
    numbers.map((n) => n ** 2),
  )
})

test('a request is never rolled back after a step has used it', async (t) => {
  const ask = pawl.request<string, string>('late_bug', 'ask', { starts: true })
  const lateBug = pawl.fn('late_bug', async () => (await echo((await ask.wait()).value)).repeat(-1))
  const { stalls, hooks } = expectingStalls()
  work(t, { serve: [lateBug, echo], hooks })
  const call = await ask.to({ key: 'a', start: null }).start('text')
  await until(() => stalls.length)
  await (await lateBug.find('a')).terminate()
  await assert.rejects(call.result(), { type: 'Unanswered', data: { read: true } })
})

test('a malformed call without a schema neither blocks nor corrupts its entity', async (t) => {
  const account = pawl.entity(
    'Account',
    { cents: 0 },
    { add: (state, input: { cents: number }) => (state.cents += input.cents) },
  )
  const { add } = account('a')
  const first = await add.start({ cents: 5 }, { key: 'once' }) // The client registers the method.
  work(t, { serve: [account] })
  await assert.rejects(add.run(null as never), badRequest(/reading 'cents'/))
  await assert.rejects(add.run({} as never), badRequest(/NaN/))
  await assert.rejects(add.run({ cents: '1' } as never), badRequest(/field cents: the type is string/))
  await assert.rejects(add.run({ entityKey: 'b' } as never), /entityKey: this name is reserved/)
  assert.equal(await add.run({ cents: 5 }, { key: 'once' }), 5)
  assert.equal((await add.find('once')).id, first.id)
  assert.equal(await pawl.remoteEntity<{ add(input: object): number }>('Account')('a').add.run({ cents: 1 }), 6)
  assert.deepEqual([await account('a').state(), await account('b').state()], [{ cents: 6 }, { cents: 0 }])
})

test('a bug stalls a method that has a schema or has made a call', async (t) => {
  const buggy = pawl.entity(
    'Buggy',
    {},
    {
      checked: pawl.method({ input: z.string() }, (_, text) => text.repeat(-1)),
      late: async (_, text: string) => (await echo(text)).repeat(-1),
    },
  )
  const { stalls, hooks } = expectingStalls()
  work(t, { serve: [buggy, echo], hooks })
  for (const method of [buggy('a').checked, buggy('b').late]) {
    const call = await kit.client.start(method, 'text')
    await until(async () => (await call.get()).stalled)
    await call.terminate()
  }
  assert.match(stalls.join(), /RangeError/)
})

test('a state keeps unknown fields, includes late changes, and is replayed by check', async (t) => {
  const declare = (schema: pawl.Schema) =>
    pawl.entity(
      'Log',
      { lines: [] as string[] },
      {
        async add(state, line: string) {
          await pawl.sleep('1h')
          void echo(line).then((text) => state.lines.push(text))
        },
      },
      { schema },
    )
  const log = declare(z.object({ lines: z.array(z.string()) }))
  await work(t, { serve: [log, echo] }).ready
  await kit.client.api.entities.set({ type: 'Log', key: 'a', state: '{"id":12345678901234567890}' })
  const [holder, waiter] = [await kit.start(log('a').add, 'x'), await kit.start(log('a').add, 'y')]
  await kit.advance(0)
  assert.deepEqual(await pawl.check({ serve: [log, echo] }), [])
  const findings = await pawl.check({ serve: [declare(z.object({ lines: z.string() })), echo] })
  assert.deepEqual(
    findings.map((f) => [f.executionId, f.stalls, /field lines/.test(f.reason)]),
    [[holder.id, true, true]],
  )
  await waiter.result()
  assert.deepEqual(await log('a').state(), { lines: ['x', 'y'], id: 12345678901234567890n })
})

test('a callback token reaches neither the function nor the log', async (t) => {
  const urls: string[] = []
  const link = pawl.step('link', async (handle: pawl.CallbackHandle) => {
    const url = await pawl.callbackUrl(handle)
    assert.equal(await pawl.callbackUrl(handle), url)
    if (urls.push(url) === 1) throw new Error(`cannot send ${url}`)
    return urls.length === 2 ? encodeURIComponent(url) : url
  })
  const linked = pawl.fn('linked', async () => {
    const { handle } = pawl.callback()
    return [await link(handle), await link(handle).catch((error: Error) => error.message)]
  })
  const logger = recorder()
  work(t, { serve: [linked, link], logger })
  const [encoded = '', refusal = ''] = await kit.run(linked, undefined)
  assert.match(encoded, /%2Fcallbacks%2F.*\.\*\*\*$/)
  assert.match(refusal, /pass the handle to the step that sends the URL/)
  assert.match(logger.lines.join(), /cannot send http.*\.\*\*\*\n/)
  assert.equal(await new StepEnvironment().run(() => link({ ref: 'a', id: 'b' })), 'https://pawl.invalid/callbacks/a.b')
})

test('explore sends scripted requests and callbacks', async (t) => {
  const bid = pawl.request<number>('auction', 'bid', { reply: false })
  const auction = pawl.fn(
    'auction',
    async () => (await bid.wait()).value + (await pawl.callback({ schema: z.number() })),
  )
  work(t, { serve: [auction] })
  const outcomes: unknown[] = []
  await kit.explore(auction, undefined, {
    requests: { bid: [1] },
    callbacks: [2],
    check: ({ output, faults }) => outcomes.push(output ?? faults[0]),
  })
  assert.deepEqual(outcomes, [3, 'cancel during bid', 'cancel during callback'])
})

test('one retry repeats all failed items of nested batches, but no handled ones', async (t) => {
  let repeated: number[] | undefined = undefined
  const item = pawl.step('item', (n: number) => {
    if (!repeated) throw new pawl.Terminal('unavailable')
    repeated.push(n)
  })
  const batches = pawl.fn('batches', async () => {
    await pawl.each([8, 9], (n) => item(n)).catch(() => {})
    await pawl.each(
      [
        [1, 2],
        [3, 4, 7],
      ],
      (list) => pawl.each(list, (n) => (n === 7 ? item(n).catch(() => {}) : item(n))),
    )
  })
  work(t, { serve: [batches, item] })
  const execution = await kit.start(batches, undefined)
  await assert.rejects(execution.result(), /unavailable/)
  repeated = []
  await execution.retry()
  await execution.result()
  assert.deepEqual(repeated.sort(), [1, 2, 3, 4])
})

test('committed fails in the compensation of a step that is not transactional', async (t) => {
  // This pool behaves like an empty table, in which every insert succeeds.
  const client = { query: async () => ({ rowCount: 1, rows: [] }), release() {}, on() {}, off() {} }
  const db = database({ ...client, totalCount: 0, connect: async () => client })
  const refund = db.step('refund', (tx) => db.committed(tx))
  const release = db.step('release', (tx) => db.committed(tx))
  const charge = pawl.step('charge', { compensation: refund }, () => {})
  const reserve = db.step('reserve', { compensation: release }, () => Promise.reject(new pawl.Terminal('sold out')))
  const purchase = pawl.fn('purchase', () => charge().then(() => reserve()))
  work(t, { serve: [purchase, charge, refund, reserve, release] })
  const execution = await kit.start(purchase, undefined)
  await assert.rejects(execution.result(), /sold out/)
  const tasks = Object.fromEntries((await collect(execution.tasks())).map((task) => [task.name, task]))
  assert.deepEqual(tasks.release?.output, { result: false })
  assert.match(String(tasks.refund?.reason), /charge, which is not transactional/)
  assert.equal((await execution.get()).failedCompensations, 1)
})

test('invalid declarations and call options are refused with a fix', () => {
  const counter = pawl.entity('Counter', { count: 0 }, { add: (state, n: number) => (state.count += n) })
  const ask = pawl.request<number, number>('other', 'ask')
  const cases: [() => unknown, RegExp][] = [
    [() => pawl.entity('A', {}, { state: () => 1 }), /interaction.test.js:\d+.*state is reserved/],
    [() => pawl.entity('A', [], { get: () => 1 }), /interaction.test.js:\d+.*default state/],
    [() => pawl.request('other', 'a.b'), /interaction.test.js:\d+.*1 to 64 letters/],
    [() => pawl.request('other', 'ask', { starts: true }), /also declared at .*interaction.test.js/],
    [() => ask.to({ id: '1', key: 'k' } as never), /needs \{ id \}, \{ key \}/],
    [() => ask.to({ id: '1' }).options({ compensation: counter('a').add }), /a request cannot declare/],
    [() => counter('a').add.options({ compensation: counter('b').add }), /same entity and key/],
    [() => counter('a').add.options({ key: 'k', compensation: counter('a').add }), /key cannot be combined/],
    [() => counter(undefined as never), /must be a string/],
    [() => echo.options({ domain: '' }), /stepDomain/],
    [() => echo.options({ delay: '1h' } as never), /the options are domain/],
    [() => pawl.signal('go').to({ key: 'k' } as never), /to\(fn, \{ key \}\)/],
    [() => pawl.signal('go').to({ id: '1' })(), /use the signal method of an execution/],
  ]
  for (const [declare, message] of cases) assert.throws(declare, message)
})

test('a request is not rejected while another unanswered request could be the cause', async (t) => {
  const put = pawl.request<{ name: string }, null>('pair', 'put', { starts: true })
  const pair = pawl.fn('pair', async () => {
    const requests = [await put.wait(), await put.wait()]
    for (const request of requests) request.reply(null)
    return requests.map(({ value }) => value.name.trim())
  })
  const { stalls, hooks } = expectingStalls()
  const logger = recorder()
  work(t, { serve: [pair], hooks, logger })
  const target = put.to({ key: 'a', start: null })
  await target.start({} as never)
  await target.start({ name: 'a' })
  await until(() => stalls.length || logger.lines.length)
  assert.doesNotMatch(logger.lines.join(), /rejects the request/)
  const execution = await pair.find('a')
  await until(async () => (await execution.get()).stalled)
  await execution.terminate()
})

test('trigger metadata does not change an argument, and stays readable', async (t) => {
  const schedule = {
    _startedByScheduler: 's',
    _scheduledTime: 1,
    _executedTime: 2,
    _executionId: 'e',
    _schedulerCron: 'c',
  }
  const metadata = { ...schedule, 'conductor.event.messageId': 'm', 'conductor.event.name': 'e' }
  const cases: [pawl.Schema | undefined, object, unknown][] = [
    [undefined, { result: 5 }, 5],
    [z.coerce.string(), { result: 5 }, '5'],
    [z.strictObject({ n: z.number() }), { n: 5 }, { n: 5 }],
    [z.strictObject({}).refine(async () => true), {}, {}],
    [undefined, { n: 5 }, { n: 5, ...metadata }],
    [
      z.object({ result: z.number(), _scheduledTime: z.number().optional() }),
      { result: 5 },
      { result: 5, _scheduledTime: 1 },
    ],
  ]
  for (const [i, [input, members, want]] of cases.entries()) {
    const options = { input } as { input: z.ZodUnknown }
    const fn = pawl.fn(`triggered${i}`, options, async (value) => [value])
    const entity = pawl.entity(`Triggered${i}`, {}, { echo: pawl.method(options, (_, value) => [value]) })
    work(t, { serve: [fn, entity] })
    assert.deepEqual(await fn.run({ ...members, ...metadata }), [want])
    assert.deepEqual(await entity('a').echo.run({ ...members, ...metadata }), [want])
  }
})
