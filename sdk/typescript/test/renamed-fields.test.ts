// Covers inputs and entity states that were written before a field was renamed.
import assert from 'node:assert/strict'
import { test, type TestContext } from 'node:test'
import * as v from 'valibot'
import { z } from 'zod'
import { z as z3 } from 'zod/v3'
import { inputFieldsOf, inputProblem } from '../dist/esm/declared-fields.js'
import * as pawl from '../dist/esm/index.js'
import type { Schema } from '../dist/esm/payload.js'
import { cluster, recorder, until, work } from './support.js'

const { address, client } = await cluster()
const renamed = /does not know the field cents, and price is missing/

test('Zod and Valibot declare the same fields', () => {
  for (const schema of [
    z.object({ month: z.number().nullable(), lines: z.array(z.object({ cents: z.number().default(1) })).optional() }),
    z3.object({
      month: z3.number().nullable(),
      lines: z3.array(z3.object({ cents: z3.number().default(1) })).optional(),
    }),
    v.object({
      month: v.nullable(v.number()),
      lines: v.optional(v.array(v.object({ cents: v.optional(v.number(), 1) }))),
    }),
  ]) {
    assert.equal(inputFieldsOf(schema), '{"!month":"number","?lines":[{"?cents":"number"}]}')
  }
})

test('only a rename or an incompatible change is a problem', () => {
  const optional = z.number().optional()
  const old = z.object({ cents: optional, note: optional })
  const next = z.object({ price: optional, note: optional })
  const removed = z.object({ note: optional })
  const problem = (origins: Schema[], schema: Schema, error?: string) => {
    const text = '{"cents":100,"source":"web","_scheduledTime":1}'
    return inputProblem(text, { schema }, `{"input":[${origins.map(inputFieldsOf).join()}],"state":[]}`, error) ?? ''
  }
  assert.match(problem([old], next), renamed)
  assert.match(problem([next, old], next), renamed)
  assert.match(problem([old], old.extend({ plan: z.string() }), 'field plan'), /field plan/)
  assert.match(problem([old], old.extend({ cents: z.string() }), 'field cents'), /field cents/)
  assert.equal(problem([next], next), '')
  assert.equal(problem([old], removed), '')
  assert.equal(problem([removed, old], next), '')
  assert.equal(problem([old], old.extend({ plan: optional }), 'an unrelated error'), '')
  assert.equal(problem([old], next.loose()), '')
  assert.equal(
    problem(
      [old],
      z.preprocess((input) => input, next),
    ),
    '',
  )
})

test('a forward-only function also detects a rename in several deployments', () => {
  const optional = z.number().optional()
  const [old, schema] = [z.object({ cents: optional }), z.object({ price: optional })]
  for (const between of [z.object({}), z.object({ amount: optional }), old.extend({ price: optional })]) {
    const origins = `{"input":[${[schema, between, old].map(inputFieldsOf).join()}],"state":[]}`
    assert.match(inputProblem('{"cents":100}', { schema }, origins, '', true) ?? '', renamed)
    assert.equal(inputProblem('{"cents":100}', { schema }, origins), undefined)
    assert.equal(inputProblem('{"source":"web"}', { schema }, origins, '', true), undefined)
  }
})

async function release(t: TestContext, build: string, declaration: pawl.Declaration) {
  const logger = recorder()
  await work(t, { address, build, serve: [declaration], logger }).ready
  await client.api.builds.promote({ name: build, force: true })
  return logger
}

for (const strict of [true, false]) {
  test(`a round with a renamed field ${strict ? 'stalls until a rollback' : 'warns'}`, async (t) => {
    const name = `membership-${strict}`
    const input = z.object({ month: z.number(), cents: z.number().default(900) })
    const before = pawl.fn(name, { strict, input }, async ({ month, cents }) => {
      if (month > 1) return cents
      await pawl.waitFor('go')
      return pawl.continueWith({ month: 2, cents })
    })
    const changed = z.object({ month: z.number(), price: z.number().default(900) })
    await release(t, `${name}/1`, before)
    const execution = await client.start(before, { month: 1, cents: 100 })
    const logger = await release(
      t,
      `${name}/2`,
      pawl.fn(name, { strict, input: changed }, async ({ price }) => price),
    )
    await execution.signal('go')
    if (strict) {
      await until(async () => (await execution.get()).stalled)
      await client.api.builds.promote({ name: `${name}/1` })
    }
    assert.equal(await execution.result(), strict ? 100 : 900)
    assert.match(logger.lines.join(), renamed)
  })
}

test('a renamed nested field stalls a strict entity, and the keys of a map do not', async (t) => {
  const account = (key: string, options?: pawl.EntityOptions) => {
    const defaults: Record<'wallet' | 'rates', Record<string, number>> = { wallet: { [key]: 0 }, rates: { usd: 1 } }
    const add = (state: typeof defaults, amount: number) => {
      state.rates = { eur: 2 }
      return (state.wallet[key] = (state.wallet[key] ?? 0) + amount)
    }
    return pawl.entity('Nested', defaults, { add }, { strict: true, ...options })
  }
  const { add } = account('cents')('a')
  await release(t, 'nested/1', account('cents'))
  assert.equal(await client.run(add, 100), 100)
  const logger = await release(t, 'nested/2', account('price'))
  const call = await client.start(add, -30)
  await until(() => /field wallet.cents, and wallet.price is missing/.test(logger.lines.join()))
  const migrate: pawl.EntityOptions['migrate'] = (state) => ({ ...state, wallet: { price: state.wallet.cents } })
  await release(t, 'nested/3', account('price', { stateVersion: 2, migrate }))
  assert.equal(await call.result(), 70)
  const { warnings } = await client.api.builds.promote({ name: 'nested/1' })
  assert.match(warnings.join(), /those calls run on build nested\/3/)
  assert.equal(await client.run(add, -30), 40)
})

test('a call after the deployment fails if it is invalid, and stalls if it would lose a field', async (t) => {
  const book = (input: Schema) => pawl.fn('book', { strict: true, input }, async () => 1)
  await release(t, 'books/1', book(z.object({ cents: z.number() })))
  const logger = await release(t, 'books/2', book(z.object({ price: z.number().default(9), zone: z.string() })))
  const remote = pawl.remoteFn<object, number>('book')
  const caller = pawl.fn('importRow', async (row: object) => await remote(row))
  await release(t, 'imports/1', caller)
  for (const row of [{ price: 1 }, { cents: 1 }]) await assert.rejects(client.run(caller, row), /input: .*zone/)
  await client.start(caller, { cents: 1, zone: 'eu' })
  await until(() => renamed.test(logger.lines.join()))
})
