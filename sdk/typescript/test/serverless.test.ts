// Request validation. The suite in test/serverless runs the handlers under a real runtime.
import assert from 'node:assert/strict'
import { createHmac } from 'node:crypto'
import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { test } from 'node:test'
import * as pawl from '../dist/esm/index.js'

const wake = '{"type":"pawl.wake","build":"shop/1"}'

test('both handlers explain why they start no worker', async (t) => {
  for (const [secret, key, body, age, status, error] of [
    ['', '', wake, 0, 500, /has no secret/],
    ['whsec_', '', wake, 0, 401, /signature is invalid/],
    ['key', 'other', wake, 0, 401, /signature is invalid/],
    ['key', 'key', wake, 3600, 401, /has expired/],
    ['key', 'key', 'null', 0, 400, /not a wake request/],
    ['key', 'key', wake.replace('1', '2'), 0, 409, /another build/],
    ['whsec_a2V5', 'key', wake, 0, 500, /change stepBudget/],
  ] as const) {
    const logger = { ...console, warn: () => {} }
    const options = { secret, logger, build: 'shop/1', maxDuration: '3s', stepBudget: '1m' } as const
    const server = createServer(pawl.nodeHandler(options)).listen(0, '127.0.0.1')
    t.after(() => void server.close())
    await once(server, 'listening')
    const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`
    const timestamp = String(Math.floor(Date.now() / 1000) - age)
    const signature = createHmac('sha256', key).update(`id.${timestamp}.${body}`).digest('base64')
    const headers = {
      'webhook-id': 'id',
      'webhook-timestamp': timestamp,
      'webhook-signature': `v1,old v1,${signature}`,
    }
    for (const send of [fetch, pawl.handler(options)]) {
      assert.equal((await send(new Request(url, { method: 'HEAD' }))).status, 200)
      const response = await send(new Request(url, { method: 'POST', headers, body }))
      assert.equal(response.status, status)
      assert.match(await response.text(), error)
    }
  }
})

test('a handler refuses a name without an id', async () => {
  const timestamp = String(Math.floor(Date.now() / 1000))
  const signature = createHmac('sha256', 'key').update(`id.${timestamp}.${wake}`).digest('base64')
  const headers = { 'webhook-id': 'id', 'webhook-timestamp': timestamp, 'webhook-signature': `v1,${signature}` }
  const logger = { ...console, warn: () => {} }
  const handle = pawl.handler({ secret: 'key', logger, build: 'shop', maxDuration: '3s' })
  const response = await handle(new Request('http://127.0.0.1/', { method: 'POST', headers, body: wake }))
  assert.equal(response.status, 500)
  assert.match(await response.text(), /needs a build with an id, but has shop;/)
})
