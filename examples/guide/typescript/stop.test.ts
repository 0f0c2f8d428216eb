// The snippet that lets "stop" win over "go".
import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as pawl from '@pawlhq/sdk'
import { testKit } from '@pawlhq/sdk/testing'

const approval = pawl.durableFn('approval', { messageOrder: 'arrival' }, payUnlessStopped)

async function payUnlessStopped(): Promise<string> {
  await pawl.sleep('1h')

  const stop = pawl.waitFor('stop').then(() => true)
  await Promise.race([stop, pawl.waitFor('go')])
  if (await Promise.race([stop, pawl.sleep('5s')])) return 'stopped'

  return 'paid'
}

const inCodeOrder = pawl.durableFn('approval_in_code_order', { messageOrder: 'code' }, payUnlessStopped)

for (const [messageOrder, declared] of Object.entries({ arrival: approval, code: inCodeOrder })) {
  test(`stop wins until the timer ends, in ${messageOrder} order`, async (t) => {
    const kit = await testKit(t, { serve: [declared] })
    for (const [early, lateStop, expected] of [
      ['go stop', false, 'stopped'],
      ['stop go', false, 'stopped'],
      ['go', true, 'stopped'],
      ['go', false, 'paid'],
    ] as const) {
      const run = await declared.start()
      for (const name of early.split(' ')) await run.signal(name, null)
      if (lateStop) {
        await kit.advance('3602s')
        await run.signal('stop', null)
      }
      await kit.advance('2h')
      assert.equal(await run.result(), expected)
    }
  })
}
