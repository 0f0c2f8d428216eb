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
const zod4 = z.object({ id: z.number().default(next), fee: z.number().default(1), tags: z.any().default(() => []) })
const schemas = [
  zod4,
  z.object({ id: z.number().prefault(next).optional(), fee: z.number().prefault(1), tags: z.any().default([]) }),
  z3.object({ id: z3.number().default(next), fee: z3.number().default(1), tags: z3.any().default(() => []) }),
  v.object({ id: v.optional(v.number(), next), fee: v.optional(v.number(), 1), tags: v.optional(v.any(), () => []) }),
]
const defaultsOf = (schema: pawl.Schema) => payloadFields(schema, undefined).input.match(/"=\w+"/g)

test('a program without a forward-only function calls no factory', async (t) => {
  for (const [i, input] of schemas.entries()) pawl.step(`step_${i}`, { input }, () => {})
  const numbered = pawl.fn('numbered', { input: zod4 }, ({ id }) => id)
  const kit = await testKit(t, { logger: recorder() })
  assert.equal(count, 0)
  assert.equal(await kit.run(numbered, {}), 1)
})

test('a forward-only program calls no factory', async (t) => {
  count = 0
  const input = z.object({ id: z.number().default(next) })
  const ticket = pawl.step('ticket', { input }, ({ id }) => id)
  const issue = pawl.durableFn('issue', () => ticket({}))
  const kit = await testKit(t, { serve: [issue, ticket], logger: recorder() })
  assert.equal(await kit.run(issue, undefined), 1)
})

test('constants and literal factories are declared as defaults', () => {
  count = 0
  for (const schema of schemas) assert.deepEqual(defaultsOf(schema), ['"=fee"', '"=tags"'])
  assert.equal(count, 0)
})
