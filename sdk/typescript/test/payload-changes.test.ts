// Covers deployments that change a payload's type: outdated workers, new optional fields, and the checks before them.
import assert from 'node:assert/strict'
import { randomUUID } from 'node:crypto'
import { test } from 'node:test'
import * as v from 'valibot'
import { z } from 'zod'
import { z as z3 } from 'zod/v3'
import { stepInput } from '../dist/esm/field-history.js'
import { DrainItem_Status } from '../dist/esm/gen/drain_pb.js'
import * as pawl from '../dist/esm/index.js'
import { payloadFields } from '../dist/esm/payload-type.js'
import { Noted, Original, priceOf, type Quote, quoteAs, type QuoteSchema, Renamed, stored } from './releases.js'
import { resolveWhenIdle, retryIfStalled, Site, untilCall, untilReason, untilStall } from './releases.js'
import { collect } from './support.js'

const WithCoupon = Original.extend({ coupon: z.number().default(0) })
const billing = (input: QuoteSchema) => pawl.step('bill', { input }, priceOf)

function fail(message: string): never {
  throw new Error(message)
}

test('an input declares only its constant defaults, and a result declares none', () => {
  const shape = { '?cents': 'number', '?id': 'string', '?at': 'string', '?note': 'string' }
  const now = () => new Date().toDateString() + ' 00:00'
  const id = () => randomUUID()
  for (const schema of [
    z.array(
      z.object({
        cents: z.number().default(1),
        id: z.string().default(id),
        at: z.string().default(now),
        note: z.string().optional(),
      }),
    ),
    z3.array(
      z3.object({
        cents: z3.number().default(1),
        id: z3.string().default(id),
        at: z3.string().default(now),
        note: z3.string().default('x').optional(),
      }),
    ),
    v.array(
      v.object({
        cents: v.optional(v.number(), 1),
        id: v.optional(v.string(), id),
        at: v.optional(v.string(), now),
        note: v.optional(v.string()),
      }),
    ),
  ]) {
    const { input, result } = payloadFields(schema, schema)
    assert.deepEqual([JSON.parse(input), JSON.parse(result)], [[{ ...shape, '=cents': 1 }], [shape]])
  }
  const unusable = z.object({
    converted: z
      .number()
      .transform((euros) => euros * 100)
      .default(100),
    large: z.string().default('x'.repeat(300)),
    recorded: z.string().default(pawl.uuid),
  })
  assert.doesNotMatch(payloadFields(unusable, undefined).input, /=/)
  const many = z.object(Object.fromEntries([...Array(40).keys()].map((i) => [i, z.string().default('x'.repeat(250))])))
  assert.equal(payloadFields(many, many).input, payloadFields(many, many).result)
  assert.deepEqual(
    payloadFields(
      z.preprocess((quote) => quote, Original),
      undefined,
    ),
    { input: '', result: '' },
  )
})

test('a history applies to the objects in lists and maps, but not to loose objects or the keys of a map', () => {
  const history = (...changes: { add: string[]; remove?: string[] }[]) =>
    JSON.stringify({ earlier: 1, changes, defaults: { fee: 0 } })
  const renamed = history({ add: ['total', 'discount'] })
  const read = (value: object, schema: z.ZodType, text = renamed) => stepInput(JSON.stringify(value), { schema }, text)
  assert.throws(() => read({ result: [stored] }, z.array(Renamed)), /the field discount, and rebate is missing/)
  assert.throws(() => read({ a: stored }, z.record(z.string(), Renamed)), /the field discount, and rebate is missing/)
  assert.throws(() => stepInput('{"disc\\u006funt":1}', { schema: Renamed }, renamed), /the field discount/)
  const nested = history({ add: ['quote', 'quote.total', 'quote.discount'] })
  assert.throws(() => read({ quote: stored }, z.object({ quote: Renamed }), nested), /quote.discount, and quote.rebate/)
  assert.equal(read(stored, Renamed.loose()), JSON.stringify(stored))
  assert.equal(read(stored, z.record(z.string(), z.number())), JSON.stringify(stored))
  const extended = history({ add: ['total', 'discount'] }, { add: ['fee'] })
  assert.equal(
    read({ result: [{ ...stored, fee: 0 }] }, z.array(Original), extended),
    `{"result":[${JSON.stringify(stored)}]}`,
  )
})

test('an outdated worker declines a new field of an input', async (t) => {
  const site = await Site.open(t)
  const pricing = (input: z.ZodType<Quote>) => pawl.durableFn('pricing', { input }, async ({ total }) => total)
  const newer = pricing(WithCoupon)
  await site.deploy(pricing(Original))
  await site.deploy(newer)
  await site.deploy(pawl.step('unrelated', () => {}))
  const plain = await site.client.start(newer, { ...stored, coupon: 0 })
  const accepted = await site.client.start(newer, { ...stored, coupon: 100 })
  await site.deploy(pricing(Original))
  assert.equal(await plain.result(), stored.total)
  await untilStall(accepted, /newer code has written the argument coupon/)
  await resolveWhenIdle(accepted, '$function', 'again')
  assert.equal(await accepted.result(), stored.total)
})

test('a start may have a field that the deployed code has removed', async (t) => {
  const site = await Site.open(t)
  const pricing = (input: z.ZodType<Quote>) => pawl.durableFn('pricing', { input }, async ({ total }) => total)
  const removed = pricing(WithCoupon)
  for (const code of [pricing(Original), removed]) await (await site.serve([code])).stop()
  await site.serve([pricing(Original)], { logger: site.logger })
  await site.skip('1s')
  assert.equal(await site.client.run(removed, { ...stored, coupon: 100 }), stored.total)
  assert.match(site.logger.lines.join(), /this code ignores the field coupon/)
})

test('an outdated worker declines a new argument', async (t) => {
  const site = await Site.open(t)
  const shop = pawl.durableFn('coupon_shop', (coupon: number) =>
    pawl.remoteStep<Quote, number>('bill')({ ...stored, coupon }),
  )
  await site.serve([shop])
  for (const input of [Original, WithCoupon, Original.strict()]) await site.deploy(billing(input))
  assert.equal(await site.client.run(shop, 0), 500)

  const [accepted, continued] = await Promise.all([site.client.start(shop, 100), site.client.start(shop, 100)])
  await untilStall(accepted, /newer code has written the argument coupon/)
  await untilStall(continued, /coupon/)
  await continued.retry()
  await resolveWhenIdle(accepted, 'bill', 'again')
  assert.equal(await accepted.result(), 500)

  await site.deploy(billing(WithCoupon))
  await retryIfStalled(continued)
  assert.equal(await continued.result(), 400)
  const attempts = (await collect(continued.tasks())).filter(({ ref }) => ref === 'bill')
  assert.deepEqual(
    attempts.map(({ attempt }) => attempt),
    [1],
  )
})

test('a remote step ignores a field that only another unnamed program declares', async (t) => {
  const site = await Site.open(t)
  const shop = pawl.durableFn('coupon_shop', () => pawl.remoteStep<Quote, number>('bill')({ ...stored, coupon: 100 }))
  await site.serve([shop])
  await site.serve([billing(Original)])
  const mail = pawl.durableFn('mail', async () => 0)
  const other = await site.serve([mail, billing(WithCoupon)])
  await site.client.run(mail, undefined)
  await other.stop()
  assert.equal(await site.client.run(shop, undefined), 500)
})

test('calls that differ only in a default stay separate', async (t) => {
  const site = await Site.open(t)
  let runs = 0
  const pay = pawl.step('pay', { input: WithCoupon }, () => ++runs)
  const explicit = { ...stored, coupon: 0 }
  const release = (first: Quote, second: Quote) => [
    pay,
    pawl.durableFn('two_payments', async () => {
      const results = [await pay(first), await pay(second)]
      await pawl.waitFor('go')
      return first === explicit ? results.reverse() : results
    }),
  ]
  await site.deploy(...release(stored, explicit))
  const run = await site.client.start(pawl.remoteFn('two_payments'), null)
  await untilCall(run, 'go')
  // The first call takes the second record, so the second call must not take the first one.
  assert.match(await site.findings(...release(explicit, explicit)), /stalls: .*has not used the recorded call/)
  await site.deploy(...release(explicit, stored))
  await run.signal('go')
  assert.deepEqual([await run.result(), runs], [[1, 2], 2])
})

test('a classic function ignores the histories of its steps', async (t) => {
  const site = await Site.open(t)
  const shop = pawl.fn('classic_shop', () => pawl.remoteStep<Quote, number>('bill')({ ...stored, coupon: 100 }))
  await site.serve([shop])
  for (const input of [Original, WithCoupon, Renamed]) await site.deploy(billing(input))
  assert.equal(await site.client.run(shop, undefined), 800)
})

test('a partial schema of a remote result keeps working', async (t) => {
  const site = await Site.open(t)
  for (const output of [Renamed, Original]) await site.deploy(pawl.step('owned_quote', { output }, () => stored))
  const output = z.object({ total: z.number(), fee: z.number().default(0) })
  const caller = pawl.durableFn('partial_caller', async () => {
    const { total, fee } = await pawl.remoteStep('owned_quote', { output })(null)
    return total + fee
  })
  await site.serve([caller])
  assert.equal(await site.client.run(caller, undefined), 800)
})

test('an old client is checked after many declarations', async (t) => {
  const site = await Site.open(t)
  const declare = (...names: string[]) => {
    const input = JSON.stringify(Object.fromEntries(['total', ...names].map((name) => [`?${name}`, 'number'])))
    const rules = { protocol: 2, strict: true, forwardOnly: true }
    return site.client.api.functions.register({
      name: 'hook',
      version: 1,
      ...rules,
      inputFields: input,
      fields: { input },
    })
  }
  await declare('email')
  await declare()
  await declare('discount')
  for (let i = 0; i < 40; i++) await declare('rebate', `extra${i}`)
  await site.deploy(pawl.durableFn('hook', { input: Renamed }, priceOf))
  const hook = pawl.remoteFn('hook')
  assert.equal(await site.client.run(hook, { total: 800, email: 'a@example.com', neverDeclared: 1 }), 800)
  await untilStall(await site.client.start(hook, stored), /the field discount, and rebate is missing/)
})

test('a new optional field keeps the order and the keys of calls', async (t) => {
  const site = await Site.open(t)
  let runs = 0
  const release = (schema: z.ZodType<Quote, Quote>) => {
    const count = pawl.step('count_run', { input: z.array(schema) }, () => ++runs)
    const child = pawl.durableFn('counted_child', { input: schema }, (quote) => count([quote]))
    const main = pawl.durableFn('repeating', async () => {
      const quote = quoteAs(schema)
      let digits = ''
      for (let i = 0; i < 3; i++) {
        digits += await count([quote])
        digits += await count.options({ key: 'once' })([quote, quote])
        digits += await child.options({ key: 'once' })(quote)
        await pawl.waitFor('go')
      }
      return digits
    })
    return [main, count, child]
  }
  await site.deploy(...release(Original))
  const run = await site.client.start(pawl.remoteFn('repeating'), null)
  for (const ref of ['go', 'go__2', 'go__3']) {
    await untilCall(run, ref)
    await site.deploy(...release(Noted))
    await run.signal('go')
  }
  assert.equal(await run.result(), '123423523')
  assert.deepEqual(site.stalls, [])
  ;(await pawl.replay(await run.record(), { serve: release(Noted) })).assertSame()
})

test('a new optional field of a method, a request, a signal or a detached call is no change', async (t) => {
  const site = await Site.open(t)
  const release = (input: QuoteSchema) => {
    const add = pawl.method({ input }, (_: object, quote) => priceOf(quote))
    const till = pawl.entity('Till', {}, { add }, { rules: '0.6' })
    const ask = pawl.request('desk', 'ask', { input, reply: false, starts: true })
    const quoted = pawl.signal('quoted', { schema: input })
    const desk = pawl.durableFn('desk', { input }, async () => {
      await Promise.all([ask.wait(), pawl.waitFor('close')])
    })
    const main = pawl.durableFn('sender', async () => {
      const quote = quoteAs(input)
      const price = await till('a').add(quote)
      await ask.to({ key: 'k', start: quote })(quote)
      await quoted.to(desk, { key: 'k' })(quote)
      await desk.detach(quote)
      await pawl.waitFor('go')
      return price
    })
    return [main, desk, till]
  }
  const noted = release(Noted) // The first declaration of desk in a process provides the schema of start.
  await site.deploy(...release(Original))
  const run = await site.client.start(pawl.remoteFn('sender'), null)
  await untilCall(run, 'go')
  assert.equal(await site.findings(...noted), '')
  await site.deploy(...noted)
  await run.signal('go')
  assert.equal(await run.result(), 500)
  assert.deepEqual(site.stalls, [])
})

test('a new field with another value than its default stalls, and the reason names it', async (t) => {
  const site = await Site.open(t)
  const release = (input: QuoteSchema, quote: Quote) => {
    const bill = billing(input)
    return [pawl.durableFn('changed', () => bill(quote).then(() => pawl.waitFor('go'))), bill]
  }
  await site.deploy(...release(Original, stored))
  const run = await site.client.start(pawl.remoteFn('changed'), null)
  await untilCall(run, 'go')
  await site.deploy(...release(WithCoupon, { ...stored, coupon: 100 }))
  await run.signal('go')
  await untilStall(run, /other arguments .*\(the field coupon differs\)/)
})

test('a new optional field does not hide a repeat in the next round', async (t) => {
  const site = await Site.open(t)
  const release = (input: QuoteSchema) => {
    const pay = pawl.step('pay_round', { input, retries: 0 }, () => fail('no response'))
    const main = pawl.durableFn('payment_rounds', async (round: number) => {
      await pay
        .options({ onError: 'raise' })(quoteAs(input))
        .catch(() => {})
      if (round > 0) return
      await pawl.waitFor('go')
      pawl.continueWith(1)
    })
    return [main, pay]
  }
  await site.deploy(...release(Original))
  const run = await site.client.start(pawl.remoteFn('payment_rounds'), 0)
  await untilCall(run, 'go')
  await site.deploy(...release(Noted))
  await run.signal('go')
  await untilStall(run, /may repeat/)
})

test("an operator's result is checked", async (t) => {
  const site = await Site.open(t)
  const output = z.object({ discount: z.number(), total: z.number() })
  const quote = pawl.step('parked_quote', { output, retries: 0 }, () => fail('down'))
  const supplied = pawl.durableFn('supplied', async () => priceOf(await quote()))
  await site.deploy(supplied, quote)
  const run = await site.client.start(supplied, undefined)
  await untilStall(run, /down/)
  const shape = /\{"discount": number, "total": number\}/
  assert.match((await untilReason(run, 'stalled')).text, shape)
  for (const result of ['r-17', { receipt: 'r-17' }, { total: 800, rebate: 300 }]) {
    await assert.rejects(run.resolve('parked_quote', { result }), shape)
  }
  await run.resolve('parked_quote', { result: {} }, { dryRun: true })
  assert.match(site.logger.lines.join(), /the field discount is missing/)

  await run.resolve('parked_quote', { result: { total: '800', discount: 300 } })
  const { remedy } = await untilReason(run, 'supplied_result')
  await resolveWhenIdle(run, remedy?.callId ?? '', { result: stored })
  assert.equal(await run.result(), 500)
})

test('check warns of a removed call', async (t) => {
  const site = await Site.open(t)
  const notify = pawl.step('notify_twice', (n: number) => n)
  const release = (first: boolean) =>
    pawl.durableFn('removed_call', async () => {
      if (first) await notify(1)
      await pawl.waitFor('go')
      return notify(2)
    })
  await site.deploy(release(true), notify)
  await untilCall(await site.client.start(release(true), undefined), 'go')
  assert.equal(await site.findings(release(true), notify), '')
  assert.doesNotMatch(site.logger.lines.join(), /no longer makes/)
  assert.equal(await site.findings(release(false), notify), '')
  assert.match(site.logger.lines.join(), /no longer makes the recorded call notify_twice/)
})

test('a drain refuses a build that cannot run a pending compensation, and accepts a new optional field', async (t) => {
  const site = await Site.open(t)
  const { builds } = site.client.api
  const release = async (build: string, schema: QuoteSchema, undone: QuoteSchema) => {
    const compensation = billing(undone)
    const reserve = pawl.step('reserve', { input: schema, compensation }, () => {})
    const main = pawl.durableFn('drained', () => reserve(quoteAs(schema)).then(() => pawl.waitFor('go')))
    await site.serve([main, reserve, compensation], { build, hooks: { keepMillis: 0 } })
    await builds.promote({ name: build, force: true })
  }
  await release('shop/1', Original, Original)
  const run = await site.client.start(pawl.remoteFn('drained'), null)
  await untilCall(run, 'go')
  await release('shop/2', Original, Renamed)
  const refused = (await builds.replay({ executionId: run.id, target: 'shop/2' })).item
  assert.equal(refused?.status, DrainItem_Status.DIFFERENT)
  assert.match(refused.reason, /the step bill cannot run for the recorded call reserve: .*the field discount/)
  await release('shop/3', Noted, Noted)
  const { item } = await builds.replay({ executionId: run.id, target: 'shop/3' })
  assert.equal(item?.status, DrainItem_Status.MOVABLE, item?.reason)
})
