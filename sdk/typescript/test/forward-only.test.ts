// Tests the errors, stalls, settings and operations of forward-only functions against a real cluster.
import assert from 'node:assert/strict'
import { after, test, type TestContext } from 'node:test'
import { setImmediate } from 'node:timers/promises'
import { z } from 'zod'
import * as pawl from '../dist/esm/index.js'
import { testKit } from '../dist/esm/testing.js'
import { cluster, collect, recorder, until, work } from './support.js'

const logger = recorder()
const kit = await testKit(undefined, { serve: [], logger })
after(() => kit.close())
/** A cluster without a kit, because a kit terminates an execution whose code stalls. */
const plain = await cluster()

const ledger: string[] = []
const refund = pawl.step('refund', () => void ledger.push('refund'))
const charge = pawl.step('charge', { compensation: refund }, () => void ledger.push('charge'))
const raise = { onError: 'raise' } as const
const Address = z.object({ street: z.string() })
const invalid = { street: null } as never
function typo(): string {
  throw new ReferenceError('adress is not defined')
}

let served = pawl.declared().length

/** Serves charge, refund and everything that was declared since the previous call. */
async function serve(t: TestContext): Promise<pawl.Worker> {
  ledger.length = 0
  const worker = work(t, { serve: [charge, refund, ...pawl.declared().slice(served)] })
  served = pawl.declared().length
  await worker.ready
  return worker
}

const afterCharge = (name: string, body: () => unknown) => pawl.durableFn(name, () => charge().then(body))

test('a broken step fails the test with its stack, and the order continues after a fix', async (t) => {
  const ship = pawl.step('ship', typo)
  const order = afterCharge('order', () => ship())
  await serve(t)
  const run = await kit.start(order, undefined)
  await assert.rejects(run.result(), /adress is not defined[^]*at .*typo[^]*onError: 'raise'[^]*waitForStall/)
  const [stall] = await kit.waitForStall(run)
  assert.deepEqual([stall.call, stall.retry, stall.error.type], ['ship', true, 'ReferenceError'])
  await kit.advance('10m')
  kit.mock(ship, () => pawl.attempt().idempotencyKey)
  assert.deepEqual(await run.retryStalled(), [])
  assert.equal(await run.result(), stall.idempotencyKey)
  assert.deepEqual([ledger, (await run.get()).forwardOnly], [['charge'], true])
  await assert.rejects(run.restart(), { code: 'conflict' })
  await assert.rejects(kit.waitForStall(run), /has ended without a stalled call/)
})

test('a backoff without a count outlasts an outage', async (t) => {
  let attempts = 0
  const hourly = pawl.step('hourly', { retries: { delay: '1h', maxDelay: '1h' } }, () => {
    if (++attempts <= 8) throw new Error('the bank is down')
    return 'paid'
  })
  const order = afterCharge('pay_hourly', () => hourly())
  await serve(t)
  const run = await kit.start(order, undefined)
  await kit.waitForStall(run)
  await kit.advance('90m')
  assert.equal(attempts, 7)
  await kit.advance('2h')
  assert.equal(await run.result(), 'paid')
})

test('detaching a step stalls, and the reason names the remedy', async (t) => {
  const notify = pawl.step('notify', () => {})
  const untyped = notify as unknown as pawl.Fn<void, void> // Only JavaScript allows this call.
  const signup = pawl.durableFn('detaches_step', () => untyped.detach())
  await serve(t)
  await assert.rejects(kit.run(signup, undefined), /notify cannot be detached.*new pawl.durableFn, and detach that/)
})

test('retry skips a step without retries, and resolve decides it', async (t) => {
  const wire = pawl.step('wire', { retries: 0 }, typo)
  const payout = afterCharge('payout', () => wire())
  await serve(t)
  const run = await kit.start(payout, undefined)
  await kit.waitForStall(run)
  const [skipped] = await run.retryStalled()
  assert.deepEqual([skipped?.call, skipped?.actions], ['wire', ['result', 'error', 'again', 'not-happened']])
  for (const wrong of ['result', {}, { result: 1, error: '' }])
    await assert.rejects(run.resolve('wire', wrong as never), /must be \{ result \}/)
  await run.resolve('wire', { result: 'ignored' }, { dryRun: true })
  await run.resolve('wire', { result: 'sent' })
  assert.equal(await run.result(), 'sent')

  const second = await kit.start(payout, undefined)
  await kit.waitForStall(second)
  await second.resolve('wire', { error: 'closed account' })
  await assert.rejects(second.result(), /closed account/)
  assert.deepEqual(ledger, ['charge', 'charge', 'refund'])
  await second.resolve('wire', 'not-happened')
  assert.equal((await second.get()).unknownOutcomes, 0)

  await kit.start(payout, undefined)
  await assert.rejects(kit.advance('1m'), /adress is not defined[^]*onError/)
})

test('every kind of effect waits by default, and throws with onError', async (t) => {
  const step = pawl.step('failing', { retries: 0 }, typo)
  const inline = pawl.inlineStep<string>('failing_inline', { retries: 0 })
  const child = pawl.fn('classic_child', () => step())
  const entity = pawl.entity('Classic', {}, { fail: () => step() })
  const request = pawl.request<void, void>('classic_child', 'ask')
  const effects: Record<string, (options: pawl.EffectOptions) => Promise<unknown>> = {
    step: (options) => step.options(options)(),
    inline: (options) => inline.options(options)(typo),
    task: (options) => pawl.task('failing').options(options)(),
    child: (options) => child.options(options)(),
    method: (options) => entity('a').fail.options(options)(),
    request: (options) => request.to({ key: 'missing' }).options(options)(),
    detach: (options) => pawl.remoteFn<void>('missing').options(options).detach(),
    send: (options) => pawl.signal('hello').to(child, { key: 'missing' }).options(options)(),
  }
  const caller = pawl.durableFn('caller', ({ kind, ...options }: { kind: string; onError?: 'raise' }) =>
    effects[kind]?.(options).catch((error: unknown) => error instanceof pawl.StepFailed),
  )
  await serve(t)
  for (const kind of Object.keys(effects)) {
    await t.test(kind, async () => {
      assert.equal(await kit.run(caller, { kind, ...raise }), true)
      const run = await kit.start(caller, { kind })
      await kit.waitForStall(run)
      await run.terminate()
    })
  }
})

test('invalid arguments stall the caller before the call, and a client refuses them', async (t) => {
  const child = pawl.durableFn('deliver', { input: Address }, () => 0)
  const slowSchema = z.string().refine((text) => setImmediate(text === 'valid'))
  const slow = pawl.fn('slow', { input: slowSchema }, (text) => text)
  const book = pawl.entity('Book', {}, { add: pawl.method({ input: Address.strict() }, () => 1) }, { rules: '0.6' })
  const move = pawl.request('deliver', 'move', { input: Address, starts: true })
  const callers = [
    () => child.options(raise)(invalid),
    () => child.detach(invalid),
    () => slow('wrong'),
    () => book('a').add(invalid),
    () => move.to({ key: 'a' })(invalid),
    () => move.to({ key: 'a', start: invalid })({ street: 'a' }),
  ].map((body, i) => afterCharge(`invalid_${i}`, body))
  const valid = pawl.durableFn('valid', () => Promise.all([slow('valid'), book('a').add({ street: 'a' })]))
  await serve(t)
  for (const caller of callers) {
    const run = await kit.client.start(caller, undefined)
    await assert.rejects(kit.execution(run.id).result(), /stalled: arguments of/)
    const names = (await collect(run.tasks())).map(({ ref }) => ref).filter((ref) => !ref.startsWith('$'))
    assert.deepEqual(names, ['charge'])
  }
  assert.deepEqual(await kit.run(valid, undefined), ['valid', 1])
  await assert.rejects(child.start(invalid), pawl.PayloadError)
  await assert.rejects(book('a').add.run(invalid), pawl.PayloadError)
})

test('a bug stalls, and only Terminal compensates', async (t) => {
  const misuse = () => (null as unknown as string).length
  const methods = { misuse, loop: (): void => pawl.continueWith() }
  const buggy = pawl.entity('Buggy', {}, methods, { rules: '0.6' })
  const ask = pawl.request<void, number>('receiver', 'ask', { starts: true })
  pawl.durableFn('receiver', async () => (await ask.wait()).reply(misuse()))
  const rounds = pawl.durableFn('rounds', { input: Address }, (): void => pawl.continueWith(invalid))
  pawl.durableFn('broken_schema', { input: z.unknown().transform(typo) }, () => 0)
  pawl.durableFn('refined', { input: z.number().refine((n) => n > 1) }, () => 0)
  const url = pawl.step('url', { retries: 1 }, () => pawl.callbackUrl({} as never))
  const huge = pawl.inlineStep<string>('huge')
  const cases = [
    [typo, /adress/],
    [() => buggy('a').misuse(), /TypeError/],
    [() => buggy('b').loop(), /cannot call pawl.continueWith/],
    [() => ask.to({ key: 'a', start: null })(), /TypeError/],
    [() => rounds({ street: 'a' }), /input of continueWith/],
    [() => pawl.remoteFn('broken_schema')(1), /input: adress/],
    [() => pawl.remoteFn('refined')(1), /input/],
    [() => Promise.any([Promise.reject(new pawl.Terminal('no')), pawl.spawn(typo)]), /adress/],
    [() => url(), /needs the handle/],
    [() => huge(() => 'x'.repeat(11 << 20)), /bytes/],
  ] as const
  const bug = pawl.durableFn('bug', (i: number) => charge().then((): unknown => cases[i]?.[0]()))
  const declined = afterCharge('declined', () => Promise.reject(new pawl.Terminal('no stock')))
  await serve(t)
  for (const [i, [, message]] of cases.entries()) {
    const run = kit.execution((await bug.start(i)).id)
    await assert.rejects(run.result(), new RegExp(`stalled: [^]*${message.source}`))
    await run.terminate()
  }
  assert.ok(!ledger.includes('refund'))
  await assert.rejects(kit.run(declined, undefined), /no stock/)
  assert.equal(ledger.at(-1), 'refund')
})

test('a bug in parallel work stalls before other code reacts, and the fixed code continues', async (t) => {
  let error: Error | undefined
  const lookUp = pawl.step('look_up', () => 0)
  const helper = async () => {
    await lookUp()
    if (error) throw error
  }
  const sibling = async () => {
    try {
      await pawl.waitFor('go')
    } finally {
      if (error) await refund()
    }
  }
  const loser = () => pawl.waitFor('never').finally(helper)
  const bug = new TypeError('typo')
  const cases: [Error, () => Promise<unknown>][] = [
    [new Error('typo'), () => pawl.race(sibling, helper)],
    [bug, () => pawl.race(loser, () => pawl.sleep(0))],
    [bug, () => Promise.race([sibling(), helper()])],
    [bug, () => Promise.race([helper(), Promise.resolve()]).then(() => pawl.waitFor('go'))],
    [bug, () => Promise.any([sibling(), helper()])],
    [bug, () => Promise.all([sibling(), helper()])],
    [bug, () => Promise.allSettled([helper()])],
    [bug, () => pawl.each([0], helper)],
    [bug, () => Promise.resolve(void pawl.spawn(helper))],
  ]
  const body = async (i: number) => {
    await charge()
    await cases[i]?.[1]().catch(() => refund())
  }
  const [parallel, classic] = [pawl.durableFn('parallel', body), pawl.fn('classic_parallel', body)]
  await serve(t)
  await work(t, { address: plain.address, serve: [parallel, charge, refund, lookUp] }).ready
  for (const [i, [thrown]] of cases.entries()) {
    error = thrown
    const run = await plain.client.start(parallel, i)
    await until(async () => (await run.get()).stalled || (await run.get()).status !== 'RUNNING')
    assert.match((await run.get()).stallReason, /a branch threw [^]*typo/, `case ${i}`)
    await run.signal('go')
    error = undefined
    // The worker's own retry may have completed the execution.
    await run.retryStalled().catch((refusal: pawl.PawlError) => assert.equal(refusal.code, 'conflict'))
    await run.result()
  }
  assert.ok(!ledger.includes('refund'))
  error = bug
  await kit.run(classic, 7)
  assert.equal(ledger.at(-1), 'refund')
})

test('a caught continueWith stalls', async (t) => {
  const body = async (ending: string) => {
    if (ending === 'next round') return ending
    await charge()
    try {
      pawl.continueWith('next round')
    } catch (error) {
      if (ending === 'rethrow') throw error
      if (ending === 'fail') throw new pawl.Terminal('failed')
    }
    return 'caught'
  }
  const [catching, classic] = [pawl.durableFn('catching', body), pawl.fn('classic_catching', body)]
  await serve(t)
  for (const ending of ['return', 'fail']) {
    const run = kit.execution((await catching.start(ending)).id)
    await assert.rejects(run.result(), /stalled: [^]*without starting the next round/)
    await run.terminate()
  }
  assert.deepEqual([await kit.run(catching, 'rethrow'), await kit.run(classic, 'return')], ['next round', 'caught'])
  assert.ok(!ledger.includes('refund'))
})

test('the declaration registers its settings and its input schema', async (t) => {
  const input = z.object({ card: z.string(), cents: z.coerce.number() })
  const settings = { input, timeLimit: '1h', maskedFields: ['card'], description: 'Holds a card.' } as const
  const hold = pawl.durableFn('hold', settings, () => charge().then(() => pawl.waitFor('never')))
  const run = await kit.start(hold, { card: '4242', cents: '5' }) // No worker has registered the function yet.
  await serve(t)
  await kit.advance('59m')
  assert.equal((await run.get()).status, 'RUNNING')
  await kit.advance('2m')
  await assert.rejects(run.result(), { status: 'TIMED_OUT' })
  assert.deepEqual([ledger, (await run.get()).input.card], [['charge', 'refund'], '***'])
  assert.match((await kit.client.api.definitions.get({ name: 'hold' })).definition?.source ?? '', /Holds a card/)
  await assert.rejects(kit.client.start('hold', { card: 1 }), /card/)
})

test('an open execution keeps its rules across deployments, and check lists it', async (t) => {
  const step = pawl.step('migrating_step', { retries: 0 }, typo)
  const body = async (round: number): Promise<string> =>
    round === 1 ? pawl.waitFor('go').then(() => pawl.continueWith(2)) : step()
  const [classic, durable] = [pawl.fn('migrating', body), pawl.durableFn('migrating', body)]
  served = pawl.declared().length
  for (const [before, next] of [
    [classic, durable],
    [durable, classic],
  ] as const) {
    const first = work(t, { serve: [before, step] })
    const run = await kit.start(before, 1)
    await kit.advance(0)
    await first.stop()
    assert.deepEqual(await pawl.check({ serve: [before, step] }), [])
    const [finding] = await pawl.check({ serve: [next, step] })
    assert.deepEqual([finding?.executionId, finding?.stalls], [run.id, false])
    assert.match(finding?.reason ?? '', before === classic ? /keeps the classic rules/ : /stays forward-only/)
    const second = work(t, { serve: [next, step] })
    await run.signal('go')
    await assert.rejects(run.result(), before === classic ? pawl.ExecutionFailed : /would wait/)
    await second.stop()
  }
})

test('a compensation that a deployment adds runs once, also beside a keyed child', async (t) => {
  const child = pawl.durableFn('keyed', () => 0)
  const deploy = (options: Pick<pawl.StepOptions, 'retries'> & { compensation?: typeof refund }) => {
    const pay = pawl.step('pay', options, () => 0)
    const fn = pawl.durableFn('upgraded', async () => {
      await pay()
      await child.options({ key: 'a' })()
      throw new pawl.Terminal(await pawl.waitFor<string>('fail'))
    })
    served = pawl.declared().length
    return { fn, worker: work(t, { serve: [fn, pay, refund, child] }) }
  }
  ledger.length = 0
  const { fn, worker } = deploy({})
  const run = await kit.start(fn, undefined)
  await kit.advance(0)
  await worker.stop()
  deploy({ compensation: refund })
  await run.signal('fail', 'no stock')
  await assert.rejects(run.result(), { status: 'FAILED' })
  assert.deepEqual(ledger, ['refund'])
})

test('explore tries every fault, including stalls', async (t) => {
  const once = pawl.step('once', { retries: 0 }, () => 0)
  const explored = afterCharge('explored', () => once())
  await serve(t)
  const outcomes = new Map<string, string>()
  await kit.explore(explored, undefined, {
    setup: () => (ledger.length = 0),
    check: ({ faults, error }) => outcomes.set(faults.join(), `${error?.status ?? 'COMPLETED'} ${ledger.at(-1)}`),
  })
  for (const step of ['charge', 'once']) {
    assert.equal(outcomes.get(`crash after ${step}`), 'COMPLETED charge')
    assert.equal(outcomes.get(`outage after ${step}`), 'COMPLETED charge')
    assert.equal(outcomes.get(`cancel stalled ${step}`), 'TERMINATED refund')
    assert.equal(outcomes.get(`fail after ${step}`), 'FAILED refund')
  }
})

test('declarations refuse the options of the other kind of function', () => {
  const cases: [() => unknown, RegExp][] = [
    [() => pawl.durableFn('f', { strict: false } as object, typo), /always strict/],
    [() => pawl.durableFn('f', { rules: '0.4' } as object, typo), /always uses '0.6'/],
    [() => pawl.fn('f', { rules: '0.6', onContinue: 'keep' }, typo), /remove onContinue/],
    [() => pawl.durableFn('f', { team: 'a' } as object, typo), /team is not a valid option.*timeLimit/],
    [() => pawl.durableFn('f', { timeLimit: 30 }, typo), /timeLimit is 30 ms/],
    [() => pawl.durableFn('f', { maskedFields: 'card' } as object, typo), /array of field names/],
    [() => pawl.fn('f', { strict: true, maskedFields: ['card'] } as object, typo), /needs a forward-only function/],
    [() => pawl.entity('E', {}, { typo }, { rules: '0.6', strict: false }), /always strict/],
    [() => pawl.entity('E', {}, { m: pawl.method({ timeLimit: '1h' }, typo) }), /needs a forward-only function/],
    [() => charge.options({ onError: 'throw' as 'raise' }), /onError is 'throw', but must be 'raise'/],
    [() => pawl.compensate(refund.options(raise), undefined), /remove onError/],
  ]
  for (const [declare, message] of cases) assert.throws(declare, message)
})

test('a wait reports its source line', async (t) => {
  const lines: unknown[] = []
  const here = () => lines.push(/([\w.-]+:\d+):\d+\)?$/.exec(String(new Error().stack).split('\n')[2]!)?.[1])
  const approval = pawl.durableFn('located_approval', async () => (here(), await pawl.waitFor('approved')))
  const expense = pawl.durableFn('located_expense', async () => (here(), await approval()))
  await serve(t)
  const { id } = await kit.start(expense, undefined)
  const reasons = async () => (await kit.client.api.executions.explain({ id })).reasons
  await until(async () => (await reasons()).some(({ kind }) => kind === 'signal'))
  const locations = (await reasons()).flatMap(({ location }) => location || [])
  assert.deepEqual(locations, [...new Set(lines)])
})

test('a classic declaration only warns of properties that resemble newer options', (t) => {
  const warn = t.mock.method(process, 'emitWarning', () => {})
  const own: object = { errorMessage: 'failed', sharedPool: 1, maskedFields: ['card'] }
  pawl.fn('own_settings', { ...own, messageOrder: 'code' }, typo)
  const warnings = warn.mock.calls.map((call) => String(call.arguments[0]))
  assert.equal(warnings.length, 3)
  assert.match(warnings.join(), /ignores errorMessage;.*ignores sharedPool;.*ignores maskedFields and masks nothing/)
})
