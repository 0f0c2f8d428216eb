// Tests of Promise.allSettled, Promise.any and Promise.race in functions. They need no server.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as pawl from '../dist/esm/index.js'
import { Story } from './story.js'

const pay = pawl.remoteStep('pay')
const ship = pawl.remoteStep('ship')

async function start(body: () => Promise<unknown>): Promise<Story> {
  const story = new Story(body)
  await story.replay()
  return story
}

for (const [name, call] of Object.entries({ call: () => pay(0), helper: async () => await pay(0) })) {
  test(`a canceled ${name} in allSettled or any counts as caught only if its error is read`, async () => {
    const next = async (body: (work: Promise<unknown>) => Promise<unknown>) => {
      const story = await start(() => body(call()).then(() => ship(0)))
      return story.cancel(['pay'])
    }
    assert.equal(await next((work) => Promise.allSettled([work])), 'ship!')
    assert.equal(await next((work) => Promise.any([work]).catch(() => {})), 'ship!')
    assert.equal(await next((work) => Promise.allSettled([work]).then(([result]) => ({ ...result }))), 'ship')
    assert.equal(await next((work) => Promise.allSettled([work]).then(() => work.catch(() => {}))), 'ship')
    assert.equal(await next((work) => Promise.any([work]).catch((error: AggregateError) => error.errors[0])), 'ship')
  })
}

test('a cancellation interrupts all later allSettled batches', async () => {
  const story = await start(async () => {
    for (const n of [1, 2]) await Promise.allSettled([pay(n), ship(n)])
  })
  assert.equal(await story.cancel(['pay', 'ship']), 'pay__2! ship__2!')
  assert.equal(await story.interrupt('pay__2', 'ship__2'), 'canceled')
  assert.equal(await story.replay(), 'canceled')
})

test('a cancellation ends an endless loop around allSettled', async () => {
  const story = await start(async () => {
    for (;;) await Promise.allSettled([pawl.sleep(1)])
  })
  let report = await story.cancel(['sleep'])
  for (let n = 2; n <= 1000; n++) report = await story.interrupt(`sleep__${n}`)
  assert.equal(report, 'canceled')
})

test('a retry replaces the equal step that has lost a race', async () => {
  const story = await start(async () => {
    const first = pay(0)
    await Promise.race([first, pawl.sleep(1)])
    return [await pay(0), await first]
  })
  assert.equal(await story.end(['sleep', {}]), 'pay__2 -pay')
  assert.equal(await story.end(['pay__2', 7]), '{"result":[7,7]}')
  assert.equal(await story.replay(), '{"result":[7,7]}')
})

test('a loser keeps running if it is awaited, has other arguments, or its retry is already recorded', async () => {
  const body = (next: (first: Promise<unknown>) => Promise<unknown>) => async () => {
    const first = pay(0)
    await Promise.race([first, pawl.sleep(1)])
    return next(first)
  }
  const other = await start(body(() => pay(1)))
  assert.equal(await other.end(['sleep', {}]), 'pay__2')
  const story = await start(body((first) => Promise.race([first, pay(0)])))
  assert.equal(await story.end(['sleep', {}]), 'pay__2')
  assert.equal(await story.replay(body(() => pay(0))), '')
})

const x = () => pawl.waitFor('x').then(() => 'x' as const)
const y = () => pawl.waitFor('y').then(() => 'y' as const)

test('a signal that a losing chain has consumed stalls the next wait, and pawl.race recovers it', async () => {
  const story = await start(async () => {
    for (;;) await pay(await Promise.race([x(), y()]))
  })
  assert.equal(await story.end(['x', 1], ['y', 2]), 'pay')
  assert.match(await story.end(['pay', 1]), /^stall: .*consumed y; use pawl.race/)
  assert.match(await story.replay(), /^stall: .*consumed y/)
  const fixed = async () => {
    for (;;) await pay(await pawl.race(x, y))
  }
  assert.equal(await story.replay(fixed), 'x__2 -y')
})

test('a losing chain can deliver its signal in the next race', async () => {
  const story = await start(async () => {
    const waits: Record<'x' | 'y', Promise<'x' | 'y'>> = { x: x(), y: y() }
    for (;;) {
      const name = await Promise.race([waits.x, waits.y])
      await pay(name)
      waits[name] = { x, y }[name]()
    }
  })
  await story.end(['x', 1], ['y', 2])
  assert.equal(await story.end(['pay', 1]), 'x__2 pay__2')
  assert.equal(await story.end(['pay__2', 1]), 'y__2')
})
