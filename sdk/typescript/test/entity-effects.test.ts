// Covers the effects of a method that does not complete.
import assert from 'node:assert/strict'
import { after, test } from 'node:test'
import * as pawl from '../dist/esm/index.js'
import { testKit } from '../dist/esm/testing.js'
import { work } from './support.js'

const kit = await testKit(undefined, { serve: [] })
after(() => kit.close())

test('a failed strict method lists its step, and sends no detached call', async (t) => {
  const receipt = pawl.step('receipt', () => null)
  const target = pawl.entity('Target', { cents: 0 }, { add: (state, n: number) => (state.cents += n) }, { version: 2 })
  const source = pawl.entity(
    'Source',
    {},
    {
      async transfer(_, fails: boolean) {
        await target('b').add.detach(30)
        await receipt()
        if (fails) throw new pawl.Terminal('declined')
      },
    },
    { strict: true },
  )
  const caller = pawl.fn('caller', async () => {
    try {
      await source('a').transfer(true)
      return []
    } catch (error) {
      return (error as pawl.CallError).remainingEffects.map(({ ref, outcome }) => `${ref} ${outcome}`)
    }
  })
  await work(t, { serve: [receipt, target, source, caller] }).ready
  assert.deepEqual(await caller.run(), ['receipt COMPLETED'])
  await assert.rejects(source('a').transfer.run(true), /remaining effects: receipt/)
  await source('a').transfer.run(false)
  const read = await target('b').add.start(0)
  assert.deepEqual([await read.result(), (await read.get()).version], [30, 2])
})
