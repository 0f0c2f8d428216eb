// The snippets for policies, events, MCP tools and serverless workers.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { test } from 'node:test'
import * as pawl from '@pawlhq/sdk'
import { testKit } from '@pawlhq/sdk/testing'

const sendSms = pawl.step('send_sms', (customer: string) => `sent to ${customer}`)
const remind = ({ customer }: { customer: string }) => sendSms(customer)
const markPaid = ({ order }: { order: string }) => `${order} is paid`
const inputSchema = { type: 'object', properties: { customer: { type: 'string' } }, required: ['customer'] }

const triggers = [pawl.event('paid', 'webhook:shop', { key: 'paid-${order}' })]
export const confirmPayment = pawl.durableFn('confirm_payment', { triggers }, markPaid)

const tool = { description: 'Sends a reminder.', inputSchema }
export const textCustomer = pawl.durableFn('text_customer', { tool }, remind)

test('a policy limits each customer', async (t) => {
  const kit = await testKit(t)
  const { client } = kit
  const sent = kit.mock(sendSms, () => 'sent')
  await client.apply({
    policy: 'customers',
    taskTypes: ['send_sms'],
    key: '${workflow.input.customer}',
    rate: { limit: 1, seconds: 60 },
  })
  for (const customer of ['ada', 'ada', 'bob']) await textCustomer.start({ customer })
  await kit.advance(0)
  assert.equal(sent.length, 2)
  await kit.advance('2m')
  assert.equal(sent.length, 3)
})

test('an event and a tool call start functions', async (t) => {
  const kit = await testKit(t, { triggers: true })
  await kit.advance(0)
  await kit.client.api.events.publish({ event: 'webhook:shop', payload: '{"order": "A1"}' })
  await kit.advance(0)
  assert.equal(await (await confirmPayment.find('paid-A1')).result(), 'A1 is paid')

  const params = { name: 'text_customer', arguments: { customer: 'ada' } }
  const response = await fetch(`http://${kit.address}/mcp`, {
    method: 'POST',
    headers: { 'Content-Type': 'application/json', Accept: 'application/json, text/event-stream' },
    body: JSON.stringify({ jsonrpc: '2.0', id: 1, method: 'tools/call', params }),
  })
  assert.match(await response.text(), /sent to ada/)
})

test('the handlers refuse unsigned wakes', async (t) => {
  await testKit(t)
  Object.assign(process.env, { PAWL_BUILD: 'shop/4f2a', PAWL_WAKE_SECRET: 'the secret of this example' })
  const { POST, wake } = await import('./wake.js')
  const server = createServer((request, response) => void wake(request, response)).listen(0, '127.0.0.1')
  t.after(() => server.close())
  await once(server, 'listening')
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`
  for (const send of [POST, fetch]) {
    assert.equal((await send(new Request(url, { method: 'POST', body: '{}' }))).status, 401)
  }
})
