// An MCP tool that follows the manual of 0.5.0.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as pawl from '@pawlhq/sdk'
import { testKit } from '@pawlhq/sdk/testing'
import { z } from 'zod'

const input = z.object({ order: z.string(), cents: z.number().default(1000) })
const refund = pawl.fn('refund', { tool: { description: 'Refunds an order.' }, input }, (request) => request)

async function callRefund(address: string, args: object) {
  const response = await fetch(`http://${address.replace('http://', '')}/mcp`, {
    method: 'POST',
    headers: { 'content-type': 'application/json', accept: 'application/json, text/event-stream' },
    body: JSON.stringify({ jsonrpc: '2.0', id: 1, method: 'tools/call', params: { name: 'refund', arguments: args } }),
  })
  return ((await response.json()) as { result: { isError?: boolean; structuredContent?: unknown } }).result
}

// mcp.md: "Invalid or undeclared arguments start nothing".
test('a misspelled argument does not select the default', async (t) => {
  const kit = await testKit(t, { serve: [refund] })
  const refused = await callRefund(kit.address, { order: 'o-7', cent: 5 })
  assert.equal(refused.isError, true)
  assert.match(JSON.stringify(refused), /cent\b/)
  const accepted = await callRefund(kit.address, { order: 'o-7', cents: 5 })
  assert.deepEqual(accepted.structuredContent, { order: 'o-7', cents: 5 })
})

test('the registration of a tool returns no warning', async (t) => {
  await testKit(t, { serve: [] })
  assert.deepEqual(await pawl.register({ serve: [refund] }), [])
})
