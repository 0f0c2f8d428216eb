// Programs of 0.5.0 that a check of the system clock is most likely to break.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as pawl from '@pawlhq/sdk'
import { testKit } from '@pawlhq/sdk/testing'

const columns = new Map<unknown, string>([[Date, 'timestamp']])
class Day extends Date {}

test('Date keeps its identity and its subclasses in a strict function', async (t) => {
  const describe = pawl.fn('describe', { strict: true }, async () => {
    await pawl.sleep('1s')
    const now = new Date()
    return [columns.get(Date), columns.get(now.constructor), new Day() instanceof Day, now instanceof Date].join()
  })
  const kit = await testKit(t, { serve: [describe] })
  assert.equal(await kit.run(describe, undefined), 'timestamp,timestamp,true,true')
})

test('a test can mock the clock while the kit is open', async (t) => {
  const stamp = pawl.step('stamp', () => Date.now())
  const read = pawl.fn('read', async () => [Date.now(), new Date().getTime(), await stamp()])
  const kit = await testKit(t, { serve: [read, stamp] })
  await kit.run(read, undefined)
  t.mock.timers.enable({ apis: ['Date'], now: 5000 })
  assert.deepEqual(await kit.run(read, undefined), [5000, 5000, 5000])
  t.mock.timers.reset()
  const now = t.mock.method(Date, 'now', () => 7)
  assert.equal((await kit.run(read, undefined))[0], 7)
  now.mock.restore()
  assert.ok(Date.now() > 5000)
})

test('check has no finding for a function that logs the time', async (t) => {
  const timed = pawl.fn('timed', { strict: true }, async () => {
    pawl.log.debug(`waiting since ${Date.now()}`)
    await pawl.waitFor('go')
  })
  const kit = await testKit(t, { serve: [timed] })
  await kit.start(timed, undefined)
  await kit.advance(0)
  assert.deepEqual(await pawl.check({ serve: [timed], client: kit.client }), [])
})

// strict.md: a function stalls if it "uses the network or unrecorded randomness".
test('a strict function stalls on the random value of a helper', async (t) => {
  const draw = () => Math.random()
  const lottery = pawl.fn('lottery', { strict: true }, async () => draw())
  const kit = await testKit(t, { serve: [lottery] })
  await assert.rejects(kit.run(lottery, undefined), /draws a random value/)
})
