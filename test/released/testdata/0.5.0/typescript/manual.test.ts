// Programs that follow the manual of 0.5.0.
import assert from 'node:assert/strict'
import { execFile, spawn } from 'node:child_process'
import { once } from 'node:events'
import { createInterface } from 'node:readline'
import { test } from 'node:test'
import { promisify } from 'node:util'
import * as pawl from '@pawlhq/sdk'
import { testKit } from '@pawlhq/sdk/testing'

// builds.md: "Each execution stays on the build that started it".
test('an execution stays on its build', async (t) => {
  // This server has no test kit, so only the test's workers run.
  const binary = process.env.PAWL_BINARY!
  const server = spawn(binary, ['sandbox', '--skip-time', '--nodes', '1'], { stdio: ['pipe', 'pipe', 'inherit'] })
  t.after(() => server.kill())
  const [ready] = await once(createInterface(server.stdout), 'line')
  const { addr: address } = JSON.parse(ready)
  const client = new pawl.Client({ address })
  const shipped: string[] = []
  const workers: pawl.Worker[] = []
  const release = async (build: string) => {
    const ship = pawl.step('ship', (order: string) => void shipped.push(`${order} on ${build}`))
    const checkout = pawl.fn('checkout', async (order: string) => {
      if (order === 'open') await pawl.waitFor('paid')
      await ship(order)
      return build
    })
    const worker = new pawl.Worker({ address, build, serve: [checkout, ship] })
    workers.push(worker)
    await worker.ready
    assert.equal(await (await client.start(checkout, 'smoke test', { build })).result(), build)
    await promisify(execFile)(binary, ['build', 'promote', build, '--address', address])
    return checkout
  }
  try {
    const run = await client.start(await release('shop/1'), 'open')
    const next = await client.start(await release('shop/2'), 'new')
    assert.equal(await next.result(), 'shop/2')
    await run.signal('paid', true)
    assert.equal(await run.result(), 'shop/1')
  } finally {
    await Promise.all(workers.map((worker) => worker.stop()))
  }
  assert.deepEqual(shipped, ['smoke test on shop/1', 'smoke test on shop/2', 'new on shop/2', 'open on shop/1'])
})

// stalls.md: a step with `park` "waits for an operator", who can run it "again with the same idempotency keys".
test('a parked call resumes with its key', async (t) => {
  const keys: string[] = []
  const charge = pawl.step('charge', { park: true, retries: 1 }, (cents: number) => {
    if (keys.push(pawl.attempt().idempotencyKey) <= 2) throw new Error('the provider is down')
    return cents
  })
  const pay = pawl.fn('pay', async (cents: number) => charge(cents))
  const kit = await testKit(t, { serve: [pay, charge] })
  const run = await kit.start(pay, 500)
  await kit.advance('1h')
  assert.deepEqual([keys.length, (await run.get()).parkedCalls], [2, 1])
  assert.equal(await kit.client.resumeParked({ step: 'charge' }), 1)
  assert.equal(await run.result(), 500)
  assert.deepEqual(keys, [keys[0], keys[0], keys[0]])
})

// compensation.md: "`discard` if each round is final", and "`keep` if a failure must undo all rounds".
for (const onContinue of ['discard', 'keep'] as const) {
  test(`onContinue ${onContinue} selects the rounds that a failure undoes`, async (t) => {
    const charged: number[] = []
    const refunded: number[] = []
    const refund = pawl.step('refund', (month: number) => void refunded.push(month))
    const charge = pawl.step('charge', { compensation: refund }, (month: number) => void charged.push(month))
    const membership = pawl.fn('membership', { strict: true, onContinue }, async (month: number) => {
      await charge(month)
      if (month === 3) throw new pawl.Terminal('the account is closed')
      await pawl.sleep('30 days')
      pawl.continueWith(month + 1)
    })
    const kit = await testKit(t, { serve: [membership, charge, refund] })
    await assert.rejects(kit.run(membership, 1), /the account is closed/)
    assert.deepEqual(charged, [1, 2, 3])
    assert.deepEqual(refunded, onContinue === 'keep' ? [3, 2, 1] : [3])
  })
}

// parallel.md: a retry "keeps the finished items, and starts the remaining ones beside the failed ones".
test('a retry repairs a batch', async (t) => {
  const keys: string[][] = [[], [], []]
  const payItem = pawl.step('pay_item', (item: number) => {
    if (keys[item].push(pawl.attempt().idempotencyKey) === 1 && item === 1) throw new pawl.Terminal('declined')
    return item
  })
  const payroll = pawl.fn('payroll', async (items: number[]) => pawl.each(items, (item) => payItem(item), { limit: 1 }))
  const kit = await testKit(t, { serve: [payroll, payItem] })
  const run = await kit.start(payroll, [0, 1, 2])
  await assert.rejects(run.result(), /declined/)
  assert.deepEqual(keys[2], [])
  await run.retry({ requireConfirmation: true })
  assert.deepEqual(await run.result(), [0, 1, 2])
  assert.deepEqual(
    keys.map((attempts) => attempts.length),
    [1, 2, 1],
  )
  assert.equal(keys[1][0], keys[1][1])
})
