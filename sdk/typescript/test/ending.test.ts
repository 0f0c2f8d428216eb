// Tests of cancellation, and of the work that is open when a function ends. They need no server.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setImmediate } from 'node:timers/promises'
import { z } from 'zod'
import { RecordedCall_Outcome as Outcome } from '../dist/esm/gen/function_pb.js'
import * as pawl from '../dist/esm/index.js'
import { Story } from './story.js'

const pay = pawl.remoteStep('pay')
const ship = pawl.remoteStep('ship')
const unlock = pawl.remoteStep('unlock')
const purchase = async () => {
  pawl.compensate(pawl.remoteStep('refund'), await pay(0))
  await ship(0)
}
const ignore = () => {}

async function start(body: () => Promise<unknown>): Promise<Story> {
  const story = new Story(body)
  await story.replay()
  return story
}

for (const [name, background] of Object.entries({
  timer: () => pawl.sleep(1),
  helper: () => pawl.sleep(1).catch(ignore),
  branch: () => pawl.spawn(() => pawl.sleep(1).catch(ignore)),
})) {
  test(`a background ${name} does not absorb a cancellation`, async () => {
    const story = await start(() => (void background(), purchase()))
    assert.equal(await story.cancel(['sleep']), '')
    assert.equal(await story.end(['pay', 1]), 'compensate.refund ship!')
    assert.equal(await story.interrupt('ship'), 'canceled')
    assert.equal(await story.replay(), 'canceled')
  })
}

test('code that catches Canceled can make calls, until the next cancellation', async () => {
  const story = await start(async () => {
    const signal = pawl.cancelSignal()
    const before = [pawl.canceled(), signal.aborted]
    await pawl.each([1], () => pawl.sleep(1)).catch(ignore)
    await purchase().catch(ignore)
    return [...before, pawl.canceled(), signal.reason instanceof pawl.Canceled]
  })
  assert.equal(await story.cancel(['sleep']), 'pay')
  await story.cancel()
  assert.equal(await story.end(['pay', 1]), 'compensate.refund ship!')
  assert.equal(await story.interrupt('ship'), '{"result":[false,false,true,true]}')
})

test('a shielded call runs, and the cancellation interrupts the next call', async () => {
  const story = await start(() =>
    pay(0)
      .finally(() => pawl.shield(() => unlock(0)))
      .then(ship),
  )
  await story.cancel()
  assert.equal(await story.end(['pay', 1]), 'unlock')
  assert.equal(await story.end(['unlock', 1]), 'ship!')
})

test('a failure lets another helper run its shielded clean-up', async () => {
  const story = await start(() => Promise.all([pay(0), pawl.sleep(1).finally(() => pawl.shield(() => unlock(0)))]))
  assert.equal(await story.end(['pay', {}, Outcome.FAILED]), 'unlock !sleep')
  assert.equal(await story.end(['unlock', 1]), 'fail')
})

test('a stop ends a loop that ignores all errors, after it has registered its compensation', async () => {
  const story = await start(async () => {
    for (;;) await pawl.shield(purchase).catch(ignore)
  })
  assert.equal(await story.cancel([], 'stop'), '')
  assert.equal(await story.end(['pay', 1]), 'compensate.refund canceled')
})

test('a race that a cancellation ends still registers the compensation of its running step', async () => {
  const native = await start(() => Promise.race([purchase(), pawl.sleep(1)]))
  assert.equal(await native.cancel(['sleep']), '!pay')
  assert.equal(await native.end(['pay', 1]), 'compensate.refund canceled')
  const story = await start(() => pawl.race(purchase, () => pawl.sleep(1)))
  assert.equal(await story.cancel(['sleep']), '')
  assert.equal(await story.end(['pay', 1]), 'compensate.refund ship!')
  assert.equal(await story.interrupt('ship'), 'canceled')
})

test('a cancellation ends a function whose main path waits for a helper that has ended', async (t) => {
  const story = await start(() => new Promise((resolve) => void pawl.waitFor('s').then(resolve)))
  t.mock.timers.enable({ apis: ['setTimeout'] })
  const report = story.cancel(['s'])
  await setImmediate()
  t.mock.timers.tick(1000)
  assert.equal(await report, 'canceled')
})

test('continueWith does not lose a cancellation that follows the last result', async () => {
  const story = await start(() => pay(0).then(pawl.continueWith))
  assert.equal(await story.end(['pay', 1]), 'continue')
  await story.cancel()
  assert.equal(await story.replay(), 'canceled')
})

test('a return waits for effects that were not awaited, but not for timers', async () => {
  const story = new Story(async () => void [purchase(), pawl.remoteFn('other').detach(0), pawl.sleep(1).then(unlock)])
  assert.equal(await story.replay(), 'pay other sleep')
  assert.equal(await story.end(['sleep', {}], ['pay', 1]), 'compensate.refund ship')
  assert.equal(await story.end(['ship', 1]), '')
  assert.equal(await story.end(['other', { workflowId: 'y' }]), '{"result":null}')
})

test('a return does not wait for a helper that has lost a native race', async () => {
  const story = await start(async () => {
    await Promise.race([purchase(), pawl.sleep(1)])
    void unlock(0).then(ignore)
  })
  await story.end(['pay', 1])
  assert.equal(await story.end(['sleep', {}]), 'unlock -ship')
  assert.match(story.logger.lines.join(), /without waiting for ship/)
  assert.equal(await story.replay(), '')
  assert.equal(await story.end(['unlock', 1]), '{"result":null}')
})

for (const [name, wait] of Object.entries({
  wait: () => pawl.waitFor('s'),
  helper: () => pawl.waitFor('s').then(Number),
})) {
  test(`a ${name} that has lost a native race leaves the signal to the next round`, async () => {
    const story = await start(async () => {
      for (;;) if (await Promise.race([wait(), pawl.sleep(1)])) return 1
    })
    assert.equal(await story.end(['sleep', {}]), '-s')
    assert.equal(await story.run(), 's__2 sleep__2')
    assert.equal(await story.replay(), '')
    assert.equal(await story.end(['s__2', 7]), '{"result":1}')
  })
}

test('one wait can take part in several native races', async () => {
  const story = await start(async () => {
    for (const wait = pawl.waitFor('s'); ;) if (await Promise.race([wait, pawl.sleep(1)])) return wait
  })
  assert.equal(await story.end(['sleep', {}]), 'sleep__2')
  assert.equal(await story.end(['s', 7]), '{"result":7}')
})

test('a bad signal fails a function that has already cleaned up', async () => {
  const story = await start(() => pawl.waitFor('s', { schema: z.number() }).finally(() => unlock(0)))
  assert.equal(await story.end(['s', 'heavy']), 'unlock')
  assert.equal(await story.end(['unlock', 1]), 'fail')
})

for (const [name, background] of Object.entries({
  helper: purchase,
  chain: () => pay(0).then(ship),
  branch: () => pawl.spawn(purchase),
  each: () => pawl.each([1], purchase),
})) {
  test(`a return is canceled if no code has received the error of a background ${name}`, async () => {
    const finish = async (body: (work: Promise<unknown>) => Promise<unknown>) => {
      const story = await start(() => body(background()))
      await story.cancel(['pay'])
      return story.end(['unlock', 1])
    }
    assert.equal(await finish(() => unlock(0)), 'canceled')
    assert.equal(await finish((work) => Promise.allSettled([work, unlock(0)]).then(() => 1)), 'canceled')
    assert.equal(await finish((work) => Promise.all([work.catch(ignore), unlock(0)])), '{"result":[null,1]}')
    const catchLater = async (work: Promise<unknown>) => {
      await unlock(0)
      try {
        await work
      } catch {
        await ship(0)
      }
    }
    assert.equal(await finish(catchLater), 'ship')
  })
}

test('a shielded block that has lost a race runs to its end', async () => {
  const block = () => pawl.shield(() => pawl.sleep(1).then(unlock))
  for (const body of [() => Promise.race([block(), pay(0)]), () => pawl.race(block, () => pay(0))]) {
    const story = await start(body)
    assert.equal(await story.end(['pay', 1]), '')
    assert.equal(await story.end(['sleep', {}]), 'unlock')
    assert.equal(await story.end(['unlock', 2]), '{"result":1}')
  }
})
