// The option messageOrder and its warning.
import assert from 'node:assert/strict'
import { after, test } from 'node:test'
import * as pawl from '../dist/esm/index.js'
import { CallKind, FunctionRules } from '../dist/esm/gen/function_pb.js'
import { followsCodeOrder } from '../dist/esm/replay/concurrent-waits.js'
import type { CallRecord } from '../dist/esm/replay/journal.js'
import { testKit } from '../dist/esm/testing.js'
import { productionHooks, recorder, work } from './support.js'

const kit = await testKit(undefined, { serve: [] })
after(() => kit.close())

const forms = ['race', 'any', 'then', 'pawl.race', 'branches']

/** Returns the name of the winner. If early is set, the waits are open before their messages arrive. */
async function firstMessage({ form, early }: { form: string; early: boolean }): Promise<string | undefined> {
  if (!early) await pawl.sleep('1h')
  const open = (name: string) => pawl.waitFor<string>(name)
  if (form === 'branches' && !early) return pawl.race(...['stop', 'go'].map((name) => () => open(name)))
  const waits = ['stop', 'go'].map((name) => (form === 'then' ? open(name).then((text) => text) : open(name)))
  if (early) await pawl.sleep('1h')
  if (form === 'all') return (await Promise.all(waits))[0]
  if (form === 'pawl.race') return pawl.race(...waits.map((wait) => () => wait))
  return form === 'any' ? Promise.any(waits) : Promise.race(waits)
}

async function approve(input: { form: string; early: boolean }): Promise<string | undefined> {
  const winner = await firstMessage(input)
  await pawl.waitFor('end')
  return winner
}

async function send<T>(run: pawl.Execution<T>, ...names: string[]): Promise<pawl.Execution<T>> {
  await kit.advance('1s')
  for (const name of names) await run.signal(name, name)
  await kit.advance('2h')
  return run
}

const orderWarnings = ({ lines }: { lines: string[] }) => lines.filter((line) => line.includes('messageOrder'))

for (const [mode, hooks] of Object.entries({ loaded: { ...productionHooks, keepMillis: 0 }, replayed: {} })) {
  for (const messageOrder of [undefined, 'arrival', 'code'] as const) {
    test(`the order ${messageOrder} selects the winner of a ${mode} function`, async (t) => {
      const approval = pawl.fn(`approve_${mode}_${messageOrder}`, messageOrder ? { messageOrder } : {}, approve)
      const logger = recorder()
      work(t, { serve: [approval], hooks, logger })
      for (const form of forms) {
        for (const early of [false, true]) {
          const run = await send(await approval.start({ form, early }), 'go', 'stop', 'end')
          assert.equal(await run.result(), messageOrder === 'code' ? 'stop' : 'go', `${form}, early: ${early}`)
        }
      }
      const warnings = orderWarnings(logger)
      assert.equal(warnings.length, messageOrder ? 0 : 1)
      for (const line of warnings) assert.match(line, /"go" before "stop".*'arrival'.*'code'/)
    })
  }
}

test('check warns only if the orders have different winners', async (t) => {
  const served = pawl.fn('checked', { messageOrder: 'arrival' }, approve)
  const checked = pawl.fn('checked', approve)
  work(t, { serve: [served] })
  for (const form of [...forms, 'all']) {
    for (const early of [false, true]) {
      for (const sent of [['go', 'stop'], ['stop', 'go'], ['go']]) {
        const [run, logger] = [await send(await served.start({ form, early }), ...sent), recorder()]
        if (sent.length === 1) await send(run, 'stop')
        assert.deepEqual(await pawl.check({ serve: [checked], logger }), [])
        const differs = form !== 'all' && sent.join() === 'go,stop'
        assert.equal(orderWarnings(logger).length, Number(differs), `${form}, early: ${early}, sent: ${sent.join()}`)
        await (await send(run, 'end')).result()
      }
    }
  }
})

const upgradeWarning = /"stop" and "go" at once.*new executions will take the oldest message.*'code'.*'arrival'/

for (const messageOrder of ['arrival', 'code'] as const) {
  test(`check warns of several names only in code order: ${messageOrder}`, async (t) => {
    const served = pawl.fn(`several_${messageOrder}`, { messageOrder }, approve)
    const checked = pawl.fn(`several_${messageOrder}`, approve)
    work(t, { serve: [served] })
    for (const form of forms) {
      for (const early of [false, true]) {
        for (const sent of [[], ['stop'], ['go'], ['go', 'stop']]) {
          const [run, logger] = [await send(await served.start({ form, early }), ...sent), recorder()]
          assert.deepEqual(await pawl.check({ serve: [served], logger }), [])
          assert.deepEqual(await pawl.check({ serve: [checked], logger }), [])
          const warnings = orderWarnings(logger).filter((line) => upgradeWarning.test(line))
          assert.equal(warnings.length, Number(messageOrder === 'code'), `${form}, early: ${early}, ${sent.join()}`)
          await (await send(run, 'stop', 'end')).result()
        }
      }
    }
  })
}

test('one name beside a timer causes no warning in code order', async (t) => {
  const remind = async () => {
    await Promise.race([pawl.waitFor('a'), pawl.sleep('1m')])
    await Promise.race([pawl.waitFor('b').then(() => true), pawl.sleep('1m')])
    await pawl.race(
      () => pawl.waitFor('c'),
      () => pawl.sleep('1m'),
    )
    await pawl.waitFor('end')
  }
  const [served, logger] = [pawl.fn('remind', { messageOrder: 'code' }, remind), recorder()]
  work(t, { serve: [served] })
  for (const sent of [[], ['a', 'b', 'c']]) await send(await served.start(), ...sent)
  assert.deepEqual(await pawl.check({ serve: [pawl.fn('remind', remind)], logger }), [])
  assert.deepEqual(orderWarnings(logger), [])
})

test('a worker warns once when it continues executions in code order', async (t) => {
  const [old, logger] = [pawl.fn('continued', { messageOrder: 'code' }, approve), recorder()]
  const worker = work(t, { serve: [old] })
  const runs = [await old.start({ form: 'race', early: false }), await old.start({ form: 'race', early: false })]
  await kit.advance('1s')
  await worker.stop()
  work(t, { serve: [pawl.fn('continued', approve)], logger })
  for (const run of runs) for (const name of ['go', 'stop', 'end']) await run.signal(name, name)
  await kit.advance('2h')
  for (const run of runs) assert.equal(await run.result(), 'stop')
  assert.deepEqual(
    orderWarnings(logger).map((line) => upgradeWarning.test(line)),
    [true],
  )
})

test('a server that sends recorded waits without rules follows the code order', () => {
  const calls = [{ id: 2, ref: 'stop', kind: CallKind.SIGNAL, name: 'stop' } as CallRecord]
  assert.equal(followsCodeOrder(calls, false, FunctionRules.UNSPECIFIED), true)
  assert.equal(followsCodeOrder(calls, false, FunctionRules.V0_4), false)
  assert.equal(followsCodeOrder([], false, FunctionRules.UNSPECIFIED), false)
})

test('a loop around a race loses no message in code order', async (t) => {
  const reader = pawl.fn('reads_in_code_order', { messageOrder: 'code' }, async (any: boolean) => {
    const got: string[] = []
    while (got.length < 4) {
      const waits = [pawl.waitFor<string>('stop'), pawl.waitFor<string>('go')]
      await pawl.sleep('1m')
      got.push(await (any ? Promise.any(waits) : Promise.race(waits)))
    }
    return got.sort()
  })
  work(t, { serve: [reader] })
  for (const any of [false, true]) {
    const run = await send(await reader.start(any), 'go', 'stop', 'go', 'stop')
    assert.deepEqual(await run.result(), ['go', 'go', 'stop', 'stop'])
  }
})

test('a ready loser in code order stays readable, or else survives continueWith', async (t) => {
  const keeps = pawl.fn('keeps_loser', { messageOrder: 'code' }, async (form: string): Promise<unknown> => {
    if (form === 'continued') return pawl.waitFor('stop', { timeout: '1m' })
    const [go, stop] = [pawl.waitFor('go'), pawl.waitFor('stop')]
    await pawl.sleep('1m')
    await Promise.race([go, stop])
    if (form === 'continue') return pawl.continueWith('continued')
    const polled = await Promise.race([stop, pawl.sleep('1s')])
    return [polled, await pawl.waitFor('stop', { timeout: '1m' }).catch(() => 'none')]
  })
  work(t, { serve: [keeps] })
  assert.deepEqual(await (await send(await keeps.start('poll'), 'go', 'stop')).result(), ['stop', 'none'])
  assert.equal(await (await send(await keeps.start('continue'), 'go', 'stop')).result(), 'stop')
})

test('the option applies to the methods of an entity', async (t) => {
  const methods = { decide: () => firstMessage({ form: 'race', early: false }) }
  const gate = pawl.entity('Gate', {}, methods, { messageOrder: 'code' })
  work(t, { serve: [gate] })
  assert.equal(await (await send(await gate('a').decide.start(), 'go', 'stop')).result(), 'stop')
})

test('an unknown order is refused', () => {
  const options = { messageOrder: 'fifo' as 'code' }
  assert.throws(() => pawl.fn('unknown_order', options, approve), /messageOrder.*fifo.*arrival.*code/)
})
