// Tests that a worker does not call the factories of defaults to declare its payloads.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as v from 'valibot'
import { z } from 'zod'
import { z as z3 } from 'zod/v3'
import * as pawl from '../dist/esm/index.js'
import { payloadFields } from '../dist/esm/payload-type.js'
import { testKit } from '../dist/esm/testing.js'
import { recorder } from './support.js'

let count = 0
const next = () => ++count
const zod4 = z.object({ id: z.number().default(next), fee: z.number().default(1) })
const transparent = [
  z3.object({ id: z3.number().default(next), fee: z3.number().default(1), tags: z3.any().default(() => []) }),
  v.object({ id: v.optional(v.number(), next), fee: v.optional(v.number(), 1), tags: v.optional(v.any(), () => []) }),
]
const defaultsOf = (schema: pawl.Schema) => payloadFields(schema, undefined).input.match(/"=\w+"/g)

test('a program without a forward-only function calls no factory', async (t) => {
  for (const [i, input] of [zod4, ...transparent].entries()) pawl.step(`step_${i}`, { input }, () => {})
  const numbered = pawl.fn('numbered', { input: zod4 }, ({ id }) => id)
  const kit = await testKit(t, { logger: recorder() })
  assert.equal(count, 0)
  assert.deepEqual([await kit.run(numbered, {}), defaultsOf(zod4)], [1, null])
})

test('a forward-only program calls a factory only if the schema hides it', () => {
  pawl.durableFn('forward_only', () => {})
  count = 0
  for (const schema of transparent) assert.deepEqual(defaultsOf(schema), ['"=fee"', '"=tags"'])
  assert.deepEqual([count, defaultsOf(zod4)], [0, ['"=fee"']])
})
