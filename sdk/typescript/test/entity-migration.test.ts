// Covers changes to the fields of an entity between deployments.
import assert from 'node:assert/strict'
import { after, test } from 'node:test'
import { z } from 'zod'
import * as pawl from '../dist/esm/index.js'
import { testKit } from '../dist/esm/testing.js'
import { recorder, until, work } from './support.js'

const kit = await testKit(undefined, { serve: [] })
after(() => kit.close())

const rename: pawl.EntityOptions = {
  stateVersion: 2,
  migrate: ({ balance, ...others }) => ({ ...others, cents: balance }),
}

function oldAccount(type: string) {
  return pawl.entity(
    type,
    { balance: 0 },
    {
      withdraw: (state, cents: number) => (state.balance -= cents),
      async hold(state) {
        await pawl.waitFor('go')
        return --state.balance
      },
      expire: () => pawl.deleteEntity(),
    },
  )
}

function newAccount(type: string, options?: pawl.EntityOptions) {
  return pawl.entity(
    type,
    { cents: 0 },
    {
      withdraw: (state, cents: number) => (state.cents -= cents),
      async hold(state) {
        await pawl.waitFor('go')
        return --state.cents
      },
      close: () => pawl.deleteEntity(),
    },
    options,
  )
}

async function store(type: string, key: string, state: object): Promise<void> {
  await kit.client.api.entities.set({ type, key, state: JSON.stringify(state) })
}

async function stored(type: string, key: string): Promise<unknown> {
  return JSON.parse((await kit.client.api.entities.get({ type, key })).entity?.state || 'null')
}

/** Returns hooks that collect stalls instead of failing the test, and a wait for one of them. */
function expectingStalls() {
  const stalls: string[] = []
  return {
    hooks: { stalled: (_: string, reason: string) => void stalls.push(reason) },
    stalled: (reason: RegExp) => until(() => stalls.some((text) => reason.test(text))),
  }
}

test('a state is migrated once', async (t) => {
  const account = newAccount('Once', rename)
  await work(t, { serve: [account] }).ready
  await store('Once', 'ada', { balance: 100, other: 1 })
  assert.deepEqual(await account('ada').state(), { cents: 100, other: 1 })
  assert.equal(await account('ada').withdraw.run(0), 100)
  assert.deepEqual(await stored('Once', 'ada'), { cents: 100, other: 1, 'pawl.version': 2 })
  for (const left of [70, 40, 10]) assert.equal(await account('ada').withdraw.run(30), left)
  assert.deepEqual(await pawl.remoteEntity('Once')('ada').state(), { cents: 10, other: 1 })

  assert.deepEqual([await account('bob').withdraw.run(0), await stored('Once', 'bob')], [0, null])
  await account('ada').close.run()
  assert.equal(await account('ada').withdraw.run(1), -1)
  assert.deepEqual(await stored('Once', 'ada'), { cents: -1, 'pawl.version': 2 })
  await store('Once', 'ada', { 'pawl.version': '2' })
  await assert.rejects(account('ada').state(), /field pawl.version/)
})

test('an open call is migrated, and old code leaves the state to new code', async (t) => {
  const [before, current] = [oldAccount('Rolled'), newAccount('Rolled', rename)]
  const first = work(t, { serve: [before] })
  await first.ready
  await before('a').withdraw.run(-101)
  const held = await before('a').hold.start()
  await kit.advance(0)
  await first.stop()
  assert.deepEqual(await pawl.check({ serve: [current] }), [])
  const second = work(t, { serve: [current] })
  await second.ready
  await held.signal('go', null)
  assert.equal(await held.result(), 100)
  await second.stop()

  assert.match(JSON.stringify(await pawl.check({ serve: [before] })), /"stalls":true.*has version 2/)
  await assert.rejects(before('a').state(), /has version 2/)
  const { hooks, stalled } = expectingStalls()
  const third = work(t, { serve: [before], hooks })
  await third.ready
  const call = await before('a').withdraw.start(30)
  await stalled(/has version 2/)
  await third.stop()
  await work(t, { serve: [current] }).ready
  await until(async () => (await current('a').state()).cents === 70)
  assert.equal(await call.result(), 70)
})

const brokenMigrations: [string, () => object, RegExp][] = [
  ['Throws', () => assert.fail(new pawl.Terminal('no')), /migrate failed for version 1: no/],
  ['Async', () => Promise.reject(new Error('no')), /synchronously/],
  ['Undefined', () => ({ cents: undefined }), /field cents: the value is undefined/],
  ['Nested', () => ({ cents: 1, lots: [{ cents: undefined }] }), /field lots.0.cents: the value is undefined/],
  ['Misfits', () => ({ cents: 'many' }), /field cents/],
]
for (const [type, migrate, reason] of brokenMigrations) {
  test(`a broken migration stalls and loses nothing: ${type}`, async (t) => {
    const [broken, fixed] = [newAccount(type, { stateVersion: 2, migrate }), newAccount(type, rename)]
    const { hooks, stalled } = expectingStalls()
    const worker = work(t, { serve: [broken], hooks })
    await worker.ready
    await store(type, 'a', { balance: 100 })
    assert.match(JSON.stringify(await pawl.check({ serve: [broken] })), reason)
    const call = await broken('a').withdraw.start(30)
    await stalled(reason)
    await worker.stop()
    assert.deepEqual(await stored(type, 'a'), { balance: 100 })
    await work(t, { serve: [fixed] }).ready
    await until(async () => (await fixed('a').state()).cents === 70)
    assert.equal(await call.result(), 70)
  })
}

test('a strict method stalls if a deleted field would get its default again', async (t) => {
  const defaults: { trial?: boolean } = { trial: true }
  const plan = pawl.entity('Plan', defaults, { pay: (state) => delete state.trial }, { strict: true })
  const { hooks, stalled } = expectingStalls()
  await work(t, { serve: [plan], hooks }).ready
  const call = await plan('a').pay.start()
  await stalled(/field trial: .*assign null/)
  await call.terminate()
})

test('a renamed field stalls a strict entity, and otherwise logs a warning', async (t) => {
  const [plain, strict, logger] = [newAccount('Lenient'), newAccount('Renamed', { strict: true }), recorder()]
  const reason = /stored field balance, and cents is not stored/
  const { hooks, stalled } = expectingStalls()
  await work(t, { serve: [plain, strict], hooks, logger }).ready
  for (const type of ['Lenient', 'Renamed']) await store(type, 'a', { balance: 100 })
  assert.equal(await plain('a').withdraw.run(0), 0)
  assert.match(logger.lines.join(), reason)
  const call = await strict('a').withdraw.start(30)
  await stalled(reason)
  await call.terminate()
})

test('check reports renamed fields and removed methods', async (t) => {
  const before = oldAccount('Checked')
  assert.deepEqual(await pawl.check({ serve: [before] }), [])
  await work(t, { serve: [before] }).ready
  for (const key of ['a', 'b', 'c']) await before(key).withdraw.run(-100)
  const timer = await before('a').expire.start(undefined, { delay: '1 day' })
  const renamed = /key "a" and 2 more: .* the stored field balance, and cents is not stored/

  const logger = recorder()
  assert.deepEqual(await pawl.check({ serve: [newAccount('Checked')], logger }), [])
  assert.match(logger.lines[0] ?? '', renamed)
  assert.match(logger.lines[1] ?? '', /Checked.expire .* not declared/)
  for (const schema of [undefined, z.object({ cents: z.number() })]) {
    const findings = await pawl.check({ serve: [newAccount('Checked', { strict: true, ...(schema && { schema }) })] })
    assert.deepEqual(
      findings.map((f) => [f.function, f.executionId, f.stalls, renamed.test(f.reason)]),
      [
        ['Checked', '', true, true],
        ['Checked.expire', timer.id, true, false],
      ],
    )
  }
  await timer.terminate()
})

test('check accepts a deployment that works', async (t) => {
  const [plain, strict, logger] = [newAccount('Working'), newAccount('Working', { strict: true }), recorder()]
  await work(t, { serve: [plain] }).ready
  await store('Working', 'broken', { cents: 'many' })
  assert.equal((await pawl.check({ serve: [plain] })).length, 1)

  await store('Working', 'a', { cents: 1, removed: 2 })
  await store('Working', 'masked', { cents: '***' })
  assert.deepEqual(await pawl.check({ serve: [plain], logger }), [])
  assert.match(logger.lines.join(), /key "broken".*stored field removed.*masked values/)
  const findings = await pawl.check({ serve: [strict], logger })
  assert.deepEqual(
    findings.map((f) => /key "broken": field cents/.test(f.reason)),
    [true],
  )
})

test('a version and a migration are declared together', () => {
  for (const options of [{ stateVersion: 2 }, { migrate: () => ({}) }, { stateVersion: 0 }]) {
    assert.throws(() => newAccount('Invalid', options), /stateVersion/)
  }
})

test('a value that would change stalls a strict entity, and otherwise logs a warning', async (t) => {
  class Money {
    cents = 1
  }
  const values: Record<string, unknown> = {
    bigint: 5n,
    date: new Date(0),
    instance: new Money(),
    named: Object.assign([], { x: 5 }), // The JSON is unchanged.
    sparse: new Array(1),
    symbol: { [Symbol('x')]: 1 },
    harmless: { optional: undefined, zero: -0, large: 2n ** 60n, map: Object.create(null), constructor: 1 },
  }
  const put = (state: { data: object }, key: string) => void Object.assign(state.data, { [key]: values[key] })
  const strict = pawl.entity('Exact', { data: { named: [] } }, { put }, { strict: true })
  const plain = pawl.entity('Inexact', { data: { named: [] } }, { put })
  const [{ hooks, stalled }, logger] = [expectingStalls(), recorder()]
  await work(t, { serve: [plain, strict], hooks, logger }).ready
  await strict('a').put.run('harmless')
  for (const key of Object.keys(values).slice(0, -1)) {
    await plain(key).put.run(key)
    assert.match(logger.lines.join(), new RegExp(`entity Inexact: field data.${key}`))
    const call = await strict(key).put.start(key)
    await stalled(new RegExp(`field data.${key}.*: the next call would`))
    await call.terminate()
  }
})

test('a migration can delete an old field with undefined', async (t) => {
  const account = newAccount('Unset', { ...rename, migrate: (old) => ({ cents: old.balance, balance: undefined }) })
  await work(t, { serve: [account] }).ready
  await store('Unset', 'a', { balance: 100 })
  assert.equal(await account('a').withdraw.run(30), 70)
})

test('check reports a delayed call whose input does not fit', async (t) => {
  const declare = (input: z.ZodType<object, object>) =>
    pawl.entity('Timer', {}, { tick: pawl.method({ input }, () => 0) })
  const before = declare(z.object({ n: z.number(), step: z.number().default(1) }))
  await work(t, { serve: [before] }).ready
  const timer = await before('a').tick.start({ n: 1 }, { delay: '1 day' })
  assert.deepEqual(await pawl.check({ serve: [before] }), [])
  const [finding] = await pawl.check({ serve: [declare(z.object({ generation: z.number() }))] })
  assert.deepEqual([finding?.executionId, finding?.stalls], [timer.id, false])
  assert.match(finding?.reason ?? '', /the function fails: .*field generation/)
  await timer.terminate()
})
