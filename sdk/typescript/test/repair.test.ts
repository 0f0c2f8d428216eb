// Repairs executions on a real server, and compares their effects with a ledger that deduplicates by idempotency key.
import assert from 'node:assert/strict'
import { after, beforeEach, test } from 'node:test'
import * as pawl from '../dist/esm/index.js'
import { testKit } from '../dist/esm/testing.js'
import { productionHooks, recorder, until, work } from './support.js'

const ledger = new Map<string, number>()
/** The people for whom a step fails. */
const down = { lookup: new Set<number>(), pay: new Set<number>() }
const paid = () => [...ledger.values()].sort((a, b) => a - b)
const people = Array.from({ length: 12 }, (_, i) => i)

function transfer({ person }: { person: number; nonce?: string }): number {
  ledger.set(pawl.attempt().idempotencyKey, person)
  if (down.pay.has(person)) throw new Error('the response was lost')
  return person
}

function recover(): void {
  down.lookup.clear()
  down.pay.clear()
}

const lookup = pawl.step('lookup', { retries: 0 }, (person: number) => assert.ok(!down.lookup.has(person)))
const pay = pawl.step('pay', { retries: 0 }, transfer)
const payOrPark = pawl.step('pay_or_park', { retries: 0, park: true }, transfer)
const mail = pawl.step('mail', (text: string) => text)
const payment = pawl.fn('payment', (person: number) => pay({ person }))
const salary = async (person: number) => {
  await lookup(person)
  await pay({ person, nonce: pawl.uuid() })
}

const logger = recorder()
const kit = await testKit(undefined, { logger, checkReplay: false })
const steps = [lookup, pay, mail, payment]
/** With these hooks, a stall does not terminate the execution. */
const hooks = { ...productionHooks, keepMillis: 0, stalled: undefined }
after(() => kit.close())
beforeEach(() => {
  ledger.clear()
  recover()
})

async function stallOf(run: pawl.Execution<unknown>): Promise<string> {
  await until(async () => (await run.get()).stalled)
  return (await run.get()).stallReason
}

function actionOn({ groups }: pawl.RepairPlan, name: string): string | undefined {
  return groups.find((group) => group.name === name)?.action
}

test('one retry repairs a batch, and pays each person once', async (t) => {
  const batches = {
    each: () => pawl.each(people, salary, { limit: 3 }),
    nested: () => pawl.each([0, 4, 8], (i) => pawl.each(people.slice(i, i + 4), salary, { limit: 2 }), { limit: 2 }),
    calls: () => Promise.all(people.map((person) => pay({ person }))),
    branches: () => Promise.all(people.map((person) => pawl.spawn(() => salary(person)))),
    helpers: () => Promise.all(people.map(salary)),
  }
  const payroll = pawl.fn(
    'payroll',
    { strict: true },
    async (form: keyof typeof batches) => void (await batches[form]()),
  )
  work(t, { serve: [payroll] })
  for (const form of Object.keys(batches) as (keyof typeof batches)[]) {
    ledger.clear()
    down.lookup.add(5)
    down.pay.add(2).add(4)
    const run = await kit.start(payroll, form)
    await assert.rejects(run.result(), pawl.ExecutionFailed)
    recover()
    await run.retry(form === 'helpers' ? { confirm: (await run.planRetry()).digest } : {})
    await run.result()
    assert.deepEqual(paid(), people, form)
    const outcome = await pawl.replay(await run.record(), { serve: [payroll, ...steps] })
    outcome.assertSame()
  }
})

test('a retry of caught failures needs a confirmation of their handlers', async (t) => {
  const tolerant = pawl.fn('tolerant', { strict: true }, async () => {
    const alerts = await pawl.each(people, (i) => salary(i).catch(() => mail(pawl.uuid())), { limit: 2 })
    if (alerts.some(Boolean)) throw new pawl.Terminal('some salaries are missing')
  })
  work(t, { serve: [tolerant] })
  down.lookup.add(1).add(2).add(3)
  down.pay.add(7)
  const run = await kit.start(tolerant, undefined)
  await assert.rejects(run.result(), /missing/)
  assert.ok((await run.get()).uncertainCalls.some(({ kind, name }) => kind === 'UNKNOWN_OUTCOME' && name === 'pay'))
  recover()
  const selection = { steps: ['lookup', 'pay'] }
  const { digest, groups } = await run.planRetry(selection)
  assert.deepEqual([groups[0]?.action, groups[0]?.name, groups[0]?.count], ['AFTER_FAILURE', 'mail', 4])
  assert.equal(groups[0]?.calls[0]?.outcome, 'COMPLETED')
  assert.match((await run.planRetry()).notes.join(), /caught errors/)
  await assert.rejects(run.retry(selection), (error: pawl.PawlError) => error.plan?.digest === digest)
  assert.equal((await kit.client.bulk('retry', [run.id], { ...selection, confirm: { [run.id]: digest } })).size, 0)
  await run.result()
  assert.deepEqual(paid(), people)
  const outcome = await pawl.replay(await run.record(), { serve: [tolerant, ...steps] })
  outcome.assertSame()
})

test('an alert does not prevent a retry, and a rerun warns of its new keys', async (t) => {
  const alerting = pawl.fn('alerting', async () => {
    await pay({ person: 1 }).catch(async (cause: unknown) => {
      await mail('alert')
      throw new pawl.Terminal('unpaid', { cause })
    })
    return mail('receipt')
  })
  work(t, { serve: [alerting] })
  down.pay.add(1)
  const run = await kit.start(alerting, undefined)
  await assert.rejects(run.result(), /unpaid/)
  recover()
  await run.retry({ confirm: (await run.planRetry()).digest })
  assert.deepEqual([await run.result(), paid()], ['receipt', [1]])
  assert.equal((await run.planRestart()).needsConfirmation, true)
  await assert.rejects(run.rerun({ from: 'pay', requireConfirmation: true }), { code: 'conflict' })
  const { summary } = await run.planRerun({ from: 'pay' })
  const client = new pawl.Client({ logger })
  t.after(() => client.close())
  await client.execution(run.id).rerun({ from: 'pay' })
  assert.ok(logger.lines.some((line) => line.includes(summary)))
  await run.result()
})

test('a key ends the stall after an unknown outcome, without a second payment', async (t) => {
  const inline = pawl.inlineStep('inline_pay', { retries: 0 })
  const version = (key?: string) =>
    pawl.fn('insistent', { strict: true }, async () => {
      const attempt = () => inline.options({ key })(() => transfer({ person: 1 }))
      return attempt().catch(() => mail('again').then(attempt))
    })
  const old = work(t, { serve: [version(), inline], hooks })
  down.pay.add(1)
  const run = await kit.start(version(), undefined)
  assert.match(await stallOf(run), /outcome of inline_pay is unknown/)
  await old.stop()
  recover()
  work(t, { serve: [version('order'), inline] })
  await run.retryNow()
  await kit.client.execution(run.id).result()
  assert.deepEqual(paid(), [1])
})

test('check finds a strict payment that has moved into a child', async (t) => {
  const version = (charge: () => Promise<unknown>) => pawl.fn('moved', () => charge().then(() => pawl.waitFor('go')))
  const direct = version(() => pay.options({ strict: true })({ person: 1 }))
  work(t, { serve: [direct] })
  await kit.start(direct, undefined)
  await kit.advance(0)
  const [finding] = await pawl.check({ serve: [version(() => payment(1)), ...steps] })
  assert.equal(finding?.stalls, true)
  assert.match(finding.reason, /recorded strict call pay/)
})

test('a keyed child with another input stalls, fails, joins or starts again', async (t) => {
  type Input = Pick<pawl.ChildOptions<number>, 'ifExists' | 'strict'> & { person: number }
  const nightly = pawl.fn('nightly', { strict: true }, ({ person, ...options }: Input) =>
    payment.options({ key: 'acme', ...options })(person),
  )
  work(t, { serve: [nightly] })
  assert.equal(await kit.run(nightly, { person: 1 }), 1)
  await assert.rejects(kit.run(nightly, { person: 2 }), /stalled: .*another input/)
  await assert.rejects(kit.run(nightly, { person: 3, ifExists: 'fail' }), { type: 'AlreadyExists' })
  const joined = await kit.start(nightly, { person: 4, strict: false })
  assert.deepEqual([await joined.result(), (await joined.get()).differentInputs], [1, 1])
  assert.equal(await kit.run(nightly, { person: 5, ifExists: 'fail-if-running' }), 5)
  assert.deepEqual(paid(), [1, 5])
})

test('a test can resume, fail and complete parked calls', async (t) => {
  const patient = pawl.fn('patient', () =>
    pawl.each([1, 2, 3], (person) => payOrPark({ person }).catch(() => 'failed')),
  )
  work(t, { serve: [patient] })
  down.pay.add(1).add(2).add(3)
  const run = await kit.start(patient, undefined)
  await assert.rejects(run.result(), /parked/)
  assert.equal((await run.get()).parkedCalls, 3)
  recover()
  await kit.client.failParked({ execution: run.id, call: 'pay_or_park' })
  await kit.client.completeParked({ execution: run.id, call: 'pay_or_park__2' }, 20)
  assert.equal(await kit.client.resumeParked({ step: 'pay_or_park' }), 1)
  assert.deepEqual(
    [await run.result(), paid()],
    [
      ['failed', 20, 3],
      [1, 2, 3],
    ],
  )
})

test('a step with an unusable result is parked, and does not run again', async (t) => {
  let runs = 0
  const broken = pawl.step('broken', () => ++runs / 0)
  const caller = pawl.fn('caller', () => broken())
  work(t, { serve: [caller, broken] })
  const run = await kit.start(caller, undefined)
  await kit.advance('1h')
  assert.equal(await kit.client.completeParked({ step: 'broken' }, 7), 1)
  assert.deepEqual([await run.result(), runs], [7, 1])
})

test('an execution keeps the rules under which it started', async (t) => {
  const later = pawl.fn('later', (person: number) => pawl.sleep('1h').then(() => pay({ person })))
  const version = (rules?: '0.3') =>
    pawl.fn('leaves_child', { rules }, async (person: number) => {
      void later(person)
      await pawl.sleep('1m')
    })
  const old = work(t, { serve: [version('0.3'), later] })
  await kit.start(version(), 1)
  await kit.advance(0)
  await old.stop()
  work(t, { serve: [version(), later], logger })
  await kit.start(version(), 2)
  await kit.advance('2m')
  assert.deepEqual(await pawl.check({ serve: [version()], logger }), [])
  await kit.advance('2h')
  assert.deepEqual(paid(), [2])
  assert.equal(logger.lines.filter((line) => line.includes('leaves_child ends while its child')).length, 2)
})

test('a possible repeat waits for a decision, and fails a test that ignores it', async (t) => {
  const reporting = pawl.fn('reporting', { strict: true }, async () => {
    const count = await pay({ person: 1 }).catch(() => 0)
    const sent = await mail(`${count} paid`)
    if (!count) throw new pawl.Terminal('unpaid')
    return sent
  })
  const own = await testKit(t, { logger, serve: [reporting, pay, mail] })
  async function repeat(): Promise<pawl.Execution<string>> {
    down.pay.add(1)
    const run = await own.start(reporting, undefined)
    await assert.rejects(run.result(), /unpaid/)
    recover()
    await run.retry({ steps: ['pay'], confirm: (await run.planRetry({ steps: ['pay'] })).digest })
    await own.advance('1h')
    return run
  }
  const fresh = await repeat()
  await assert.rejects(fresh.result(), /mail__2.*resumeAsNewWork/s)
  await own.client.resumeAsNewWork({ execution: fresh.id })
  assert.equal(await fresh.result(), '1 paid')
  const same = await repeat()
  await own.client.completeAsSameWork({ execution: same.id, call: 'mail__2' }, 'mail')
  assert.equal(await same.result(), '0 paid')
  await repeat()
  await assert.rejects(own.close(), /stalled.*resumeAsNewWork/s)
})

test('a repeat after a lost race is reported unless the function selects rules', async (t) => {
  const slowPay = pawl.step('slow_pay', { retries: { count: 1, delay: '1h', maxDelay: '1h' } }, transfer)
  const attempt = () => slowPay({ person: 1 })
  const races = {
    durable: () => pawl.race(attempt, () => pawl.waitFor('impatient')),
    native: () => Promise.race([attempt(), pawl.waitFor('impatient')]),
  }
  const cases = [
    { rules: undefined, payments: [1], warnings: 1 },
    { rules: '0.3', payments: [1, 1], warnings: 0 },
    { rules: '0.4', payments: [1], warnings: 0 },
  ] as const
  for (const [form, race] of Object.entries(races)) {
    for (const [index, { rules, payments, warnings }] of cases.entries()) {
      const name = `impatient_${form}_${index}`
      const impatient = pawl.fn(name, { rules }, async () => {
        await race()
        await attempt()
        await pawl.waitFor('go')
      })
      const [workerLog, checkLog] = [recorder(), recorder()]
      const worker = work(t, { serve: [impatient, slowPay], logger: workerLog })
      ledger.clear()
      down.pay.add(1)
      const run = await kit.start(impatient, undefined)
      await kit.advance(0)
      recover()
      await run.signal('impatient')
      await kit.advance(0)
      assert.deepEqual(await pawl.check({ serve: [impatient, slowPay], logger: checkLog }), [], name)
      await run.signal('go')
      await run.result()
      await worker.stop()
      assert.deepEqual(paid(), payments, name)
      for (const { lines } of [workerLog, checkLog]) {
        assert.equal(lines.filter((line) => line.includes(`${name} calls slow_pay again`)).length, warnings, name)
      }
    }
  }
})

test('a rerun that discards messages waits for a new approval', async (t) => {
  const approved = pawl.fn('approved', { strict: true }, async () => {
    await lookup(0)
    await pay({ person: await pawl.waitFor<number>('approval') })
  })
  work(t, { serve: [approved] })
  const run = await kit.start(approved, undefined)
  await run.signal('approval', 1)
  await run.result()
  assert.equal(actionOn(await run.planRerun({ from: 'lookup' }), 'approval'), 'REDELIVER')
  const options = { from: 'lookup', discardMessages: true }
  const plan = await run.planRerun(options)
  assert.equal(actionOn(plan, 'approval'), 'DISCARD')
  await run.rerun({ ...options, confirm: plan.digest })
  await kit.advance(0)
  assert.deepEqual(paid(), [1])
  await run.signal('approval', 2)
  await run.result()
  assert.deepEqual(paid(), [1, 2])
})

test('the plan of an upgrade keeps the recorded payment', async (t) => {
  const declare = (version: number) =>
    pawl.fn('versioned', { strict: true, version }, async () => {
      await pay({ person: 0 })
      await pawl.waitFor('go')
      await pay({ person: version })
    })
  const first = declare(1)
  await work(t, { serve: [first, declare(2)] }).ready
  const run = await kit.start(first, undefined)
  await kit.advance(0)
  const plan = await run.planUpgrade({ version: 2 })
  assert.deepEqual([actionOn(plan, 'pay'), plan.needsConfirmation, (await run.get()).version], ['KEEP', false, 1])
  await assert.rejects(run.upgrade({ version: 2, input: { other: 1 }, confirm: plan.digest }), { code: 'conflict' })
  await run.upgrade({ version: 2, confirm: plan.digest })
  await run.signal('go')
  await run.result()
  assert.deepEqual(paid(), [0, 2])
})

test('a retry with changed arguments stalls and recommends a rerun', async (t) => {
  for (const key of ['order', undefined]) {
    const version = (person: number) => pawl.fn('redirected', { strict: true }, () => pay.options({ key })({ person }))
    const old = work(t, { serve: [version(1)] })
    ledger.clear()
    down.pay.add(1)
    const run = await kit.start(version(1), undefined)
    await assert.rejects(run.result(), pawl.ExecutionFailed)
    await old.stop()
    recover()
    const current = work(t, { serve: [version(2)], hooks })
    await run.retry()
    assert.match(await stallOf(run), /retried call pay with other arguments; to send the new ones, .* rerun it/)
    assert.deepEqual(paid(), [1])
    await run.terminate()
    await run.rerun({ from: 'pay', confirm: (await run.planRerun({ from: 'pay' })).digest })
    await run.result()
    assert.deepEqual(paid(), [1, 2])
    await current.stop()
  }
})

test('a strict entity needs a key to repeat a call with an unknown outcome', async (t) => {
  const wallet = pawl.entity(
    'Wallet',
    {},
    {
      async withdraw(_, { key }: { key?: string }) {
        const attempt = () => pay.options({ key })({ person: 1 })
        return attempt().catch(() => attempt().catch(() => 0))
      },
    },
    { strict: true },
  )
  work(t, { serve: [wallet] })
  down.pay.add(1)
  await assert.rejects(kit.run(wallet('ada').withdraw, {}), /stalled: .*outcome of pay is unknown/)
  assert.deepEqual(paid(), [1])
  ledger.clear()
  await kit.run(wallet('bob').withdraw, { key: 'order' })
  assert.deepEqual(paid(), [1])
})

test('an unusable result fails its call under the rules of 0.3', async (t) => {
  let runs = 0
  const measure = pawl.step('measure', { retries: 3 }, () => ++runs / 0)
  const measuring = pawl.fn('measuring', { rules: '0.3' }, () => measure())
  work(t, { serve: [measuring, measure] })
  await assert.rejects(kit.run(measuring, undefined), { status: 'FAILED', reason: /measure failed: .*Infinity/ })
  assert.equal(runs, 1)
})

test('the rules of 0.3 keep the whole input from a trigger', async (t) => {
  const input = { result: 2, _scheduledTime: 1 }
  const old = pawl.fn('echo_03', { rules: '0.3' }, (received: unknown) => [received])
  const current = pawl.fn('echo_04', (received: unknown) => [received])
  work(t, { serve: [old, current] })
  assert.deepEqual([await kit.run(old, input), await kit.run(current, input)], [[input], [2]])
})

test('a rerun repeats the other items of a batch only with allLater', async (t) => {
  const basket = pawl.fn('basket', async () => {
    await pawl.each([1, 2, 3], (person) => pay({ person }), { limit: 1 })
    if (ledger.size <= 3) throw new pawl.Terminal('the total is wrong')
  })
  work(t, { serve: [basket] })
  const run = await kit.start(basket, undefined)
  await assert.rejects(run.result(), /the total is wrong/)
  assert.match((await run.planRerun({ from: 'pay' })).summary, /keeps the results of 2 later calls/)
  await run.rerun({ from: 'pay', allLater: true })
  await run.result()
  assert.deepEqual(paid(), [1, 1, 2, 2, 3, 3])
})
