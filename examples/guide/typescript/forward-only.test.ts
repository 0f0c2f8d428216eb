// The snippets of docs/forward-only.md.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as pawl from '@pawlhq/sdk'
import { testKit } from '@pawlhq/sdk/testing'

interface Parcel {
  address: string
}

const flatRate = 900

const liveRate = pawl.step('live_rate', (parcel: Parcel): number => {
  if (parcel.address === 'Atlantis') throw new Error('the carrier is unavailable')
  return 450
})

const settings = { timeLimit: '1h', maskedFields: ['address'], description: 'Quotes postage' } as const
const postage = pawl.durableFn('postage', settings, async (parcel: Parcel) => {
  try {
    return await liveRate.options({ onError: 'raise' })(parcel)
  } catch (error) {
    if (error instanceof pawl.StepFailed || error instanceof pawl.TimedOut) return flatRate
    throw error
  }
})

test('onError selects the fallback', async (t) => {
  const kit = await testKit(t)
  assert.equal(await kit.run(postage, { address: 'Paris' }), 450)
  assert.equal(await kit.run(postage, { address: 'Atlantis' }), flatRate)
})

const exactPostage = pawl.durableFn('exact_postage', async (parcel: Parcel) => await liveRate(parcel))

test('a call without onError waits', async (t) => {
  const kit = await testKit(t)
  const run = await kit.start(exactPostage, { address: 'Atlantis' })
  const stalls = await kit.waitForStall(run)
  await run.resolve(stalls[0].callId, { result: 700 })
  assert.equal(stalls.length, 1)
  assert.equal(await run.result(), 700)
})
