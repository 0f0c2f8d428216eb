// Tests that the server accepts every input that the validator of a forward-only function accepts.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as v from 'valibot'
import { z } from 'zod'
import * as pawl from '../dist/esm/index.js'
import { cluster } from './support.js'

const { client } = await cluster()
const Tree = z.object({
  get children() {
    return z.array(Tree)
  },
})
const lenient = z.object({
  coerced: z.coerce.number(),
  fallback: z.number().catch(0),
  parsed: z.preprocess(Number, z.number()),
  trimmed: z.string().trim().max(1).regex(/a/i),
  rounded: z.number().overwrite(Math.ceil).int().min(1),
  generated: z.string().default(() => String(Math.random())),
  optional: z.string().optional().nullable(),
})
const cases: Record<string, [schema: pawl.Schema, accepted: unknown[], refused: unknown[]]> = {
  lenient: [lenient, [{ coerced: '1', fallback: 'x', parsed: '2', trimmed: ' A ', rounded: 0.5, extra: 1 }], [{}]],
  scalar: [z.int().positive().nullable(), [1, null], [0, 1.5, '1', {}]],
  list: [z.array(z.enum(['a', 'b'])), [[], ['a']], [['c'], 'a']],
  union: [z.union([z.object({ a: z.literal(1) }), z.string()]), [{ a: 1 }, 'text'], [{ a: 2 }, 1]],
  wrapper: [z.object({ result: z.number() }), [{ result: 1 }, 1], [{}]],
  scheduled: [z.strictObject({ a: z.boolean() }), [{ a: true, _scheduledTime: 1 }], [{ a: 1 }]],
  recursive: [Tree, [{ children: [{ children: [] }] }], [{ children: [1] }]],
  valibot: [v.fallback(v.number(), 0), ['text'], []],
}

for (const [name, [input, accepted, refused]] of Object.entries(cases)) {
  test(`input schema: ${name}`, async () => {
    const fn = pawl.durableFn(name, { input }, () => 0)
    assert.deepEqual(await pawl.register({ client, serve: [fn] }), [])
    for (const value of accepted) await client.start(fn, value)
    for (const value of refused) {
      await assert.rejects(client.start(fn, value), pawl.PayloadError)
      await assert.rejects(client.start(pawl.remoteFn(name), value), { field: 'input' })
    }
  })
}
