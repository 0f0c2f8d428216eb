// Tests that the server accepts an operator's result if the step's schema converts it.
import assert from 'node:assert/strict'
import { after, test } from 'node:test'
import * as v from 'valibot'
import { z } from 'zod'
import { z as z3 } from 'zod/v3'
import * as pawl from '../dist/esm/index.js'
import { testKit } from '../dist/esm/testing.js'
import { recorder, work } from './support.js'

const receipt = z.object({ id: z.string() })
const none = { id: 'none' }
const fromText = (id: unknown) => ({ id: String(id) })
const orNone = (id: unknown) => id ?? 'none'
const cases: Record<string, [output: pawl.Schema, supplied: unknown, decoded: unknown]> = {
  preprocess: [z.preprocess(fromText, receipt), 'r1', { id: 'r1' }],
  preprocess_of_zod_3: [z3.preprocess(fromText, z3.object({ id: z3.string() })), 'r1', { id: 'r1' }],
  preprocessed_field: [
    receipt.extend({ by: z.preprocess(orNone, z.string()) }),
    { ...none, note: 1 },
    { ...none, by: 'none' },
  ],
  transform: [z.string().transform(fromText).pipe(receipt), 'r1', { id: 'r1' }],
  transform_of_valibot: [v.pipe(v.unknown(), v.transform(fromText)), 'r1', { id: 'r1' }],
  coerce: [z.coerce.string(), ['a', 'b'], 'a,b'],
  coerce_of_zod_3: [z3.coerce.boolean().optional(), { paid: 1 }, true],
  catch: [receipt.catch(none), 'r1', none],
  caught_list: [z.array(receipt).catch([]), [{ ref: 'r1' }], []],
  fallback: [v.fallback(v.object({ id: v.string() }), none), 'r1', none],
}

const kit = await testKit(undefined, { serve: [], logger: recorder() })
after(() => kit.close())

for (const [name, [output, result, decoded]] of Object.entries(cases)) {
  test(`an operator can supply a result that the schema converts: ${name}`, async (t) => {
    const pay = pawl.step(`pay_${name}`, { output, retries: 0 }, (): unknown => assert.fail('the bank is down'))
    const order = pawl.durableFn(`order_${name}`, () => pay())
    await work(t, { serve: [order, pay] }).ready
    const run = await kit.start(order, undefined)
    await kit.waitForStall(run)
    await run.resolve(pay.name, { result })
    assert.deepEqual(await run.result(), decoded)
  })
}
