import assert from 'node:assert/strict'
import { test } from 'node:test'
import { testKit } from '@pawlhq/sdk/testing'
import { account, transfer } from './transfer.js'

const payment = { source: 'ada', target: 'bob', cents: 10 }
const balances = () => Promise.all(['ada', 'bob'].map(async (key) => (await account(key).state()).cents))

test('a transfer conserves money under failures and cancellations', async (t) => {
  const kit = await testKit(t)
  await assert.rejects(kit.run(transfer, payment), { type: 'InsufficientFunds' })
  await kit.run(account('ada').deposit, { cents: 1000 })

  let moved = 0
  const faults = new Set<string>()
  await kit.explore(transfer, payment, {
    async check(outcome) {
      if (!outcome.error) moved += payment.cents
      for (const fault of outcome.faults) faults.add(fault)
      assert.deepEqual(await balances(), [1000 - moved, moved])
    },
  })
  assert.ok(moved > 0)
  assert.ok(faults.has('cancel during Account.deposit'), 'one run is canceled between the withdrawal and the deposit')
})
