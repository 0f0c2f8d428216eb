// Repairs one item of a loop or a batch on a real server, and checks that it takes nothing from the other items.
import assert from 'node:assert/strict'
import { after, beforeEach, test, type TestContext } from 'node:test'
import * as pawl from '../dist/esm/index.js'
import { testKit } from '../dist/esm/testing.js'
import { productionHooks, recorder, work } from './support.js'

/** The effects by idempotency key, such as "pay ann". */
const ledger = new Map<string, string>()
/** The effects that fail. */
const down = new Set<string>()
const effects = (name: string) => [...ledger.values()].filter((effect) => effect.startsWith(name)).sort()

/** Declares a step that returns the number of its effects so far. */
function ledgerStep(name: string) {
  return pawl.step(name, { retries: 0 }, (input: string) => {
    if (down.has(`${name} ${input}`)) throw new pawl.Terminal('declined')
    ledger.set(pawl.attempt().idempotencyKey, `${name} ${input}`)
    return effects(name).length
  })
}

const verify = ledgerStep('verify')
const reserve = ledgerStep('reserve')
const pay = ledgerStep('pay')
const mail = ledgerStep('mail')
const transfer = pawl.inlineStep('transfer')
const payment = pawl.fn('payment', (input: string) => pay(input))
const payOnce = (person: string, detail: unknown = '') => pay.options({ key: person })(`${person} ${detail}`.trim())
const isValid = (person: string) => verify(person).then(Boolean, () => false)

const logger = recorder()
const kit = await testKit(undefined, { logger, checkReplay: false })
/** With these hooks, each activation replays the function. */
const hooks = { ...productionHooks, keepMillis: 0 }
let functions = 0
after(() => kit.close())
beforeEach(() => ledger.clear())

type Run = pawl.Execution<unknown>

/** Starts a function while the listed effects fail, and waits until it is idle. */
async function start(t: TestContext, failing: string[], body: () => Promise<unknown>, strict = true): Promise<Run> {
  const target = pawl.fn(`items_${++functions}`, { strict }, body)
  work(t, { serve: [target, transfer], hooks })
  ledger.clear()
  for (const effect of failing) down.add(effect)
  const run = await kit.start(target, undefined)
  t.after(() => run.terminate().catch(() => {}))
  await kit.advance(0)
  return run
}

async function signal(run: Run, value: unknown): Promise<void> {
  await run.signal('approval', value)
  await kit.advance(0)
}

async function retry(run: Run, steps = ['verify'], failing: string[] = []): Promise<void> {
  await assert.rejects(run.result(), pawl.ExecutionFailed)
  down.clear()
  for (const effect of failing) down.add(effect)
  await run.retry({ steps, confirm: (await run.planRetry({ steps })).digest })
  await kit.advance(0)
}

/** Runs each possible repeat as new work, and returns the records that the calls might have repeated. */
async function resumeRepeats(run: Run): Promise<string[]> {
  const repeated = []
  for (;;) {
    const { tasks } = await kit.client.api.tasks.list({ query: 'parked = true' })
    const parked = tasks.flatMap(({ task }) => (task?.executionId === run.id ? task.mayRepeat : []))
    if (parked.length === 0) return repeated
    repeated.push(...parked)
    await kit.client.resumeAsNewWork({ execution: run.id })
    await kit.advance(0)
  }
}

/** Returns a function that processes all people in order, and then fails if one of them has failed. */
function loop(item: (person: string) => Promise<unknown>, people = ['ann', 'bob']) {
  return async () => {
    let failed = false
    for (const person of people) await item(person).catch(() => (failed = true))
    if (failed) throw new pawl.Terminal('incomplete')
  }
}

/** Returns a function that verifies all people, passes the valid ones to body, and fails if one is missing. */
function payroll(body: (valid: string[]) => Promise<unknown>) {
  return async () => {
    const people = ['ann', 'bob', 'cy']
    const results = await pawl.each(people, isValid)
    await body(people.filter((_, i) => results[i]))
    if (results.includes(false)) throw new pawl.Terminal('incomplete')
  }
}

test('a message that an error handler has received does not approve later work', async (t) => {
  const run = await start(t, ['verify ann'], async () => {
    await verify('ann').catch(async (error: unknown) => {
      await pawl.waitFor('approval')
      throw error
    })
    await pay(await pawl.waitFor<string>('approval'))
  })
  await signal(run, 'give up')
  await retry(run)
  assert.deepEqual(effects('pay'), [])
  await signal(run, 'ann')
  await run.result()
  assert.deepEqual(effects('pay'), ['pay ann'])
})

test('later work does not get the callback of an error handler', async (t) => {
  const run = await start(t, ['verify ann'], async () => {
    await verify('ann').catch(async (error: unknown) => {
      await mail(pawl.callback().handle.id)
      throw error
    })
    await pay(pawl.callback().handle.id)
  })
  await retry(run)
  await run.result()
  assert.notEqual(effects('pay')[0]?.slice('pay '.length), effects('mail')[0]?.slice('mail '.length))
})

test('a repaired item takes neither the equal call nor the approval of the next item', async (t) => {
  for (const valueFirst of [false, true]) {
    const item = async (person: string) => {
      await verify(person)
      if (valueFirst) pawl.now()
      const hold = await reserve('100')
      await payOnce(person, `${hold} ${await pawl.waitFor<string>('approval')}`)
    }
    const run = await start(t, ['verify ann'], loop(item))
    await signal(run, 'for bob')
    await retry(run)
    assert.deepEqual(await resumeRepeats(run), ['reserve'])
    assert.deepEqual(effects('pay'), ['pay bob 1 for bob'])
    await signal(run, 'for ann')
    await run.result()
    assert.deepEqual(effects('pay'), ['pay ann 2 for ann', 'pay bob 1 for bob'])
    assert.equal(effects('reserve').length, 2)
  }
})

test('a repaired item does not take the approval from the race of the next item', async (t) => {
  const item = async (person: string) => {
    await verify(person)
    const approval = await pawl.race(
      () => pawl.waitFor<string>('approval'),
      () => pawl.sleep('1d'),
    )
    await payOnce(person, JSON.stringify(approval))
  }
  const run = await start(t, ['verify ann'], loop(item))
  await signal(run, 'for bob')
  await retry(run)
  await resumeRepeats(run)
  assert.deepEqual(effects('pay ann'), [])
})

test('a repaired item gets its own timer', async (t) => {
  for (const inRace of [false, true]) {
    const item = async (person: string) => {
      await verify(person)
      const sleep = () => pawl.sleep('1h')
      await (inRace ? pawl.race(() => pawl.waitFor(`veto ${person}`), sleep) : sleep())
      await payOnce(person)
    }
    const run = await start(t, ['verify ann'], loop(item, ['ann', 'bob', 'cy']))
    await kit.advance('2h')
    await retry(run)
    assert.deepEqual(effects('pay'), ['pay bob', 'pay cy'])
    await kit.advance('1h')
    await run.result()
    assert.deepEqual(effects('pay'), ['pay ann', 'pay bob', 'pay cy'])
  }
})

test('an item keeps its approval in a second retry', async (t) => {
  const item = async (person: string) => {
    await verify(person)
    await payOnce(person, await pawl.waitFor<string>('approval'))
  }
  const run = await start(t, ['verify ann', 'verify cy'], loop(item, ['ann', 'bob', 'cy', 'di']))
  for (const value of ['b', 'd']) await signal(run, value)
  await retry(run, ['verify'], ['verify ann'])
  await signal(run, 'c')
  await retry(run)
  await signal(run, 'a')
  await run.result()
  assert.deepEqual(effects('pay'), ['pay ann a', 'pay bob b', 'pay cy c', 'pay di d'])
})

test('each repaired item runs its own closure of an inline step', async (t) => {
  const item = async (person: string) => {
    await verify(person)
    await transfer(() => void ledger.set(pawl.attempt().idempotencyKey, `transfer ${person}`), { cents: 5 })
  }
  const run = await start(t, ['verify ann', 'verify cy'], loop(item, ['ann', 'bob', 'cy', 'di']))
  await retry(run)
  assert.deepEqual(await resumeRepeats(run), ['transfer', 'transfer__2'])
  await run.result()
  assert.deepEqual(effects('transfer'), ['transfer ann', 'transfer bob', 'transfer cy', 'transfer di'])
})

test('one decision restores the records after a fallback that the code no longer calls', async (t) => {
  const run = await start(t, ['verify ann'], async () => {
    const valid = await isValid('ann')
    if (!valid) await verify('guarantor')
    await reserve('100')
    await pay('ann')
    if (!valid) throw new pawl.Terminal('incomplete')
  })
  await retry(run)
  await kit.client.completeAsSameWork({ execution: run.id, call: 'reserve__2' }, 'reserve')
  await run.result()
  assert.deepEqual([effects('reserve'), effects('pay')], [['reserve 100'], ['pay ann']])
})

test('a batch that a retry has lengthened does not pay its last item twice', async (t) => {
  for (const [limit, send] of [
    [3, pay],
    [1, pay],
    [3, payment],
  ] as const) {
    const item = (person: string) => send(`${person} ${pawl.uuid()}`)
    const body = payroll((valid) => pawl.each(valid, item, { limit }))
    const run = await start(t, ['verify ann'], body)
    await retry(run)
    if (limit === 1) {
      for (const [call, earlier] of [
        ['pay__3', undefined],
        ['pay__4', 'pay'],
      ] as const) {
        if (earlier) await kit.client.completeAsSameWork({ execution: run.id, call }, earlier)
        else await kit.client.resumeAsNewWork({ execution: run.id, call })
        await kit.advance(0)
      }
    }
    assert.equal(effects('pay cy').length, 1)
    await run.terminate()
  }
})

test('a keyed call is a possible repeat if it may have received the result or message of another item', async (t) => {
  for (const source of [() => reserve('100'), () => pawl.waitFor('approval')]) {
    const body = payroll(async (valid) => {
      for (const person of valid) await payOnce(person, await source())
    })
    const run = await start(t, ['verify ann'], body)
    for (const approval of [1, 2]) if ((await run.get()).status === 'RUNNING') await signal(run, approval)
    await retry(run)
    assert.deepEqual(effects('pay'), ['pay bob 1', 'pay cy 2'])
    await run.terminate()
  }
})

test('an unused UUID does not hide a later result that has moved', async (t) => {
  const body = payroll(async (valid) => {
    if (valid.length < 3) await mail(pawl.uuid())
    for (const person of valid) await payOnce(person, await reserve('100'))
  })
  const run = await start(t, ['verify ann'], body)
  await retry(run)
  assert.deepEqual(effects('pay'), ['pay bob 1', 'pay cy 2'])
})

test('ordinary repairs need no decision', async (t) => {
  const people = ['ann', 'bob', 'cy', 'di']
  const salary = (person: string) => verify(person).then(() => payOnce(person))
  const alert = (person: string) => (error: unknown) => mail(person).then(() => Promise.reject(error as Error))
  const repeatedly = (person: string) => salary(person).catch(() => salary(person))
  const bodies = {
    keyed: loop(salary, people),
    alert: loop((person) => salary(person).catch(alert(person)), people),
    finally: loop((person) => salary(person).finally(() => mail('unlock')), people),
    retryLoop: loop(repeatedly, people),
    batch: () => pawl.each(people, (person) => salary(person).catch(alert(person)), { limit: 2 }),
  }
  for (const [name, body] of Object.entries(bodies)) {
    const run = await start(t, ['verify ann', 'verify cy'], body)
    await retry(run)
    assert.deepEqual(await resumeRepeats(run), [], name)
    await run.result()
    assert.deepEqual(effects('pay'), ['pay ann', 'pay bob', 'pay cy', 'pay di'], name)
  }
})

test('concurrent async functions keep their own calls and messages', async (t) => {
  const first = async () => {
    await verify('ann').catch(async (error: unknown) => {
      await verify('guarantor')
      throw error
    })
    await payOnce('ann')
  }
  const second = async () => {
    await pawl.sleep('1m')
    await pay(await pawl.waitFor<string>('approval'))
  }
  for (const [strict, other] of [
    [true, first],
    [false, () => verify('ann').then(() => payOnce('ann'))],
  ] as const) {
    const body = async () => {
      for (const result of await Promise.allSettled([other(), second()]))
        if (result.status === 'rejected') throw result.reason
    }
    const run = await start(t, ['verify ann'], body, strict)
    await kit.advance('2m')
    await signal(run, 'bob')
    await retry(run)
    assert.deepEqual(await resumeRepeats(run), [])
    await run.result()
    assert.deepEqual(effects('pay'), ['pay ann', 'pay bob'])
  }
})

test('check finds a step that has moved into a running child', async (t) => {
  const shipment = pawl.fn('shipment', () => pawl.waitFor('approval'))
  const order = (pays: boolean, dropped: string[] = []) =>
    pawl.fn('order', { strict: true, dropped }, async () => {
      if (pays) await pay('ann')
      await shipment(undefined)
    })
  const check = (target: ReturnType<typeof order>) => pawl.check({ serve: [target, shipment, pay], logger })
  work(t, { serve: [order(true), shipment] })
  await kit.start(order(true), undefined)
  await kit.advance(0)
  const [finding] = await check(order(false))
  assert.ok(finding?.stalls)
  assert.match(finding.reason, /shipment, but has not used the earlier call pay/)
  assert.deepEqual([await check(order(true)), await check(order(false, ['pay']))], [[], []])
})
