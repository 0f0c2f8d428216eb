import assert from 'node:assert/strict'
import { test } from 'node:test'
import { testKit } from '@pawlhq/sdk/testing'
import { addItem, cart, checkout, placeOrder } from './cart.js'

const pen = { sku: 'pen', count: 2 }
const ink = { sku: 'ink', count: 1 }

test('a cart answers every request, including one that arrives during the checkout', async (t) => {
  const kit = await testKit(t)
  const add = addItem.to({ key: 'ada', start: { customer: 'ada' } })
  const close = checkout.to({ key: 'ada' })

  assert.equal(await kit.run(add, pen, { key: 'click-1' }), 1)
  assert.equal(await kit.run(add, pen, { key: 'click-1' }), 1)
  await assert.rejects(kit.run(add, { ...pen, count: 0 }), { type: 'Invalid' })
  await assert.rejects(kit.run(add, { ...pen, count: 1.5 }), { name: 'PayloadError', message: /count/ })

  kit.mock(placeOrder, async () => void (await add.start(ink, { key: 'late' })))
  assert.deepEqual(await kit.run(close, undefined), [pen])
  assert.equal(await (await add.find('late')).result(), 1)

  await kit.advance('2 days')
  await assert.rejects(kit.run(close, undefined), { type: 'NotRunning' })
})

test('the checkout orders exactly the items of a backlog that precede it', async (t) => {
  await testKit(t)
  const run = await cart.start({ customer: 'ada' })
  const add = addItem.to({ id: run.id })
  await run.pause()
  for (const item of [pen, ink, pen]) await add.start(item)
  const order = await checkout.to({ id: run.id }).start(undefined)
  await add.start(ink)
  await run.resume()
  assert.deepEqual(await order.result(), [pen, ink, pen])
})
