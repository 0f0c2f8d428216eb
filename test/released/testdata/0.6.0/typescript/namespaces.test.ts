// Two copies of a forward-only application of 0.6.0, with equal names and keys in two namespaces.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as pawl from '@pawlhq/sdk'
import { testKit } from '@pawlhq/sdk/testing'

/** Starts an order in a new namespace, and waits until its call is parked. */
async function parkOrder(address: string, namespace: string) {
  const keys: string[] = []
  const charge = pawl.step('charge', { retries: 0 }, () => {
    if (keys.push(pawl.attempt().idempotencyKey) === 1) throw new Error('the provider is down')
    return namespace
  })
  const checkout = pawl.durableFn('checkout', () => charge())
  const client = new pawl.Client({ address, namespace })
  await client.api.namespaces.create({ name: namespace })
  const worker = new pawl.Worker({ address, namespace, serve: [checkout, charge] })
  const run = await client.start(checkout, undefined, { key: 'order-1' })
  const changes = run.watch()[Symbol.asyncIterator]()
  do assert.ok(!(await changes.next()).done, 'the execution ended without a parked call')
  while (!(await run.get()).parkedCalls)
  await changes.return?.()
  return { keys, client, worker, run }
}

// namespaces.md: "Equal execution keys in two namespaces give their steps different idempotency keys".
test('each namespace resolves its own parked call', async (t) => {
  const { address } = await testKit(t, { serve: [] })
  const red = await parkOrder(address, 'red')
  const blue = await parkOrder(address, 'blue')
  try {
    await assert.rejects(blue.client.execution(red.run.id).resolve('charge', 'again'), { code: 'not_found' })
    await red.run.resolve('charge', 'again')
    assert.equal(await red.run.result(), 'red')
    const [skipped] = await blue.run.retryStalled()
    await blue.run.resolve(skipped.call, { result: 'manual' })
    assert.equal(await blue.run.result(), 'manual')
    assert.deepEqual(blue.keys, [skipped.idempotencyKey])
    assert.deepEqual(red.keys, [red.keys[0], red.keys[0]])
    assert.notEqual(red.keys[0], blue.keys[0])
  } finally {
    await Promise.all([red.worker.stop(), blue.worker.stop()])
  }
})
