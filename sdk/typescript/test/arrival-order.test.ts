// A wait on several names receives the oldest message.
import assert from 'node:assert/strict'
import { after, test } from 'node:test'
import * as pawl from '../dist/esm/index.js'
import { testKit } from '../dist/esm/testing.js'
import { productionHooks, work } from './support.js'

const kit = await testKit(undefined, { serve: [] })
after(() => kit.close())

const names = ['a', 'b', 'c']
/** The names of the signals in the order in which they are sent. No function reads x. */
const backlog = 'baaxcbbaca'
const handle = pawl.step('handle', (n: number) => n)

/** The waits for the names in kept stay open across rounds. */
async function read({ form, kept, step }: { form: string; kept: string; step: boolean }): Promise<number[]> {
  const got: number[] = []
  const receive = (name: string) => pawl.waitFor<number>(name, { timeout: '1 day' })
  const open = (name: string) => (form === 'kept then' ? receive(name).then((n) => n) : receive(name))
  const waits = new Map([...kept].map((name) => [name, open(name)]))
  const wait = (name: string) => waits.get(name) ?? receive(name)
  const note = (n: number) => {
    const name = backlog.charAt(n)
    if (waits.has(name)) waits.set(name, open(name))
    got.push(n)
    return n
  }
  const next = () => {
    if (form === 'pawl.race') return pawl.race(...names.map((name) => () => wait(name)))
    if (form === 'then') return Promise.race(names.map((name) => wait(name).then((n) => n)))
    return form === 'any' ? Promise.any(names.map(wait)) : Promise.race(names.map(wait))
  }
  const consume = async (name: string) => {
    for (const sent of backlog) if (sent === name) note(await wait(name))
  }
  await pawl.sleep('1h')
  if (form === 'consumers') await Promise.all(names.map(consume))
  while (got.length < backlog.length - 1) {
    const n = note(await next())
    if (step) await handle(n)
  }
  return got
}

async function send<T>(run: pawl.Execution<T>, signals: string): Promise<T> {
  await kit.advance('1s')
  for (const [n, name] of [...signals].entries()) await run.signal(name, n)
  await kit.advance('2h')
  return run.result()
}

for (const [mode, hooks] of Object.entries({ loaded: { ...productionHooks, keepMillis: 0 }, replayed: {} })) {
  test(`a ${mode} function reads a backlog in arrival order`, async (t) => {
    const reader = pawl.fn(`reader_${mode}`, { strict: true }, read)
    const serve = [reader, handle]
    work(t, { serve, hooks })
    for (const form of ['pawl.race', 'race', 'any', 'then', 'kept then', 'consumers']) {
      for (const kept of ['', 'c', 'abc']) {
        // During a step, a losing then chain consumes the signal of a wait that the code does not keep.
        const step = form === 'then' ? kept === 'abc' : kept !== ''
        await t.test(`${form}, kept waits: "${kept}", step: ${step}`, async () => {
          const run = await reader.start({ form, kept, step })
          assert.deepEqual(await send(run, backlog), [0, 1, 2, 4, 5, 6, 7, 8, 9])
          const replayed = await pawl.replay(await run.record(), { serve })
          replayed.assertSame()
        })
      }
    }
  })
}

test('an unread message delays no poll, and lets no timer win', async (t) => {
  const polls = pawl.fn('polls', async () => {
    const [a, b, d, timer] = [pawl.waitFor('a').then((n) => n), pawl.waitFor('b'), pawl.waitFor('d'), pawl.sleep('1m')]
    await pawl.sleep('1h')
    return [
      await Promise.race([a, Promise.resolve('none')]),
      await pawl.race(
        () => b,
        () => 'none',
      ),
      await Promise.race([timer, d, pawl.waitFor('c')]),
      await Promise.race([timer, d]),
    ]
  })
  work(t, { serve: [polls] })
  assert.deepEqual(await send(await polls.start(), 'xabcd'), [1, 2, 3, 4])
})

test('a then chain that wins a later race does not cause the loss of other signals', async (t) => {
  const mixed = pawl.fn('mixed', async () => {
    const open = (name: string) => pawl.waitFor<number>(name).then((n) => n)
    const [got, never] = [[] as number[], open('c')]
    let kept = open('a')
    while (got.length < 6) {
      const n = await Promise.race([kept, pawl.waitFor<number>('b', { timeout: '1h' }), never])
      got.push(n)
      if (n < 1 || n > 3) continue
      await pawl.sleep('1m')
      kept = open('a')
    }
    return got
  })
  work(t, { serve: [mixed], hooks: { ...productionHooks, keepMillis: 0 } })
  assert.deepEqual(await send(await mixed.start(), 'baaabb'), [0, 1, 2, 3, 4, 5])
})

async function giveUp(form: string): Promise<number[]> {
  const receive = (name: string) => pawl.waitFor<number>(name, { timeout: '1 day' })
  const [got, kept] = [[] as number[], receive('a')]
  if (form.startsWith('all')) {
    await Promise.all([kept, pawl.waitFor('c', { timeout: form === 'all, received' ? '30m' : 1 })]).catch(() => {})
  } else {
    await pawl.race(
      () => kept,
      () => pawl.sleep(1),
    )
  }
  await pawl.sleep('1h')
  while (got.length < 6) {
    const [a, b] = [form === 'awaited again' && got.length === 3 ? kept : receive('a'), receive('b')]
    if (form === 'awaited late') await pawl.sleep('1m')
    got.push(
      await (form === 'outer futures'
        ? pawl.race(
            () => a,
            () => b,
          )
        : Promise.race([a, b])),
    )
  }
  return got
}

for (const [mode, hooks] of Object.entries({ loaded: { ...productionHooks, keepMillis: 0 }, replayed: {} })) {
  test(`an abandoned wait of a ${mode} function leaves its message to the next wait`, async (t) => {
    const reader = pawl.fn(`gives_up_${mode}`, { strict: true }, giveUp)
    work(t, { serve: [reader], hooks })
    for (const form of ['outer futures', 'all, open', 'all, received', 'awaited late', 'awaited again']) {
      await t.test(form, async () => {
        const run = await reader.start(form)
        assert.deepEqual(await send(run, 'abbaab'), [0, 1, 2, 3, 4, 5])
        const replayed = await pawl.replay(await run.record(), { serve: [reader] })
        replayed.assertSame()
      })
    }
  })
}
