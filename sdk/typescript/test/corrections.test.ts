// Tests how a forward-only function corrects the arguments of a step, and the advice for a replaced step.
import assert from 'node:assert/strict'
import { after, test, type TestContext } from 'node:test'
import * as pawl from '../dist/esm/index.js'
import { cluster, gate, productionHooks, recorder, until, work } from './support.js'

const { address, client } = await cluster()
type Run = pawl.Execution<unknown>

/** Returns a function that replaces the worker of a test with one that runs another body of the function. */
function deployer(t: TestContext, name: string, hooks = productionHooks) {
  let worker: pawl.Worker | undefined
  return async (body: () => Promise<unknown>, steps: pawl.Declaration[], options = {}) => {
    await worker?.stop()
    const fn = pawl.durableFn(name, options, body)
    worker = work(t, { address, serve: [fn, ...steps], hooks })
    await worker.ready
    return { fn, serve: [fn, ...steps] }
  }
}

const isParked = async (run: Run, call: string) => (await run.why()).some(({ remedy }) => remedy?.call === call)
const isWaiting = async (run: Run) => (await run.why()).some(({ kind }) => kind === 'signal')

async function stallOf(run: Run, pattern: RegExp): Promise<string> {
  await until(async () => pattern.test((await run.get()).stallReason))
  return (await run.get()).stallReason
}

/** Declares a step that fails unless it gets the street, and an order that passes a field to it. */
function declareOrder(name: string, variant: string) {
  const shipped: string[] = []
  const keys = new Set<string>()
  const ship = (field: string) => {
    keys.add(pawl.attempt().idempotencyKey)
    if (field !== 'street') throw new Error(`${field} is not a street`)
    return shipped.push(field)
  }
  const options = variant === 'step key' ? { key: 'parcel' } : {}
  const inline = variant === 'inline step' ? pawl.inlineStep<number>(`${name}_ship`, { retries: 0 }) : undefined
  const step = pawl.step(`${name}_ship`, { retries: 0 }, ship)
  const order = (field: string) => async () => {
    const before = variant === 'values' ? pawl.uuid() : ''
    const parcel = inline ? inline(() => ship(field), field) : step.options(options)(field)
    const during = variant === 'values' ? pawl.now().toISOString() : ''
    const count = await parcel.catch((error: unknown) =>
      error instanceof pawl.StepFailed ? pawl.sleep('1h').then(() => 0) : Promise.reject(error),
    )
    await pawl.waitFor('delivered')
    return [count, before, during]
  }
  return { shipped, keys, steps: [inline ?? step], order, ref: `${name}_ship` }
}

/** Restarts the worker, checks the history, and finishes the order. */
async function finish(run: Run, redeploy: () => Promise<{ serve: pawl.Declaration[] }>): Promise<void> {
  await until(() => isWaiting(run))
  const { serve } = await redeploy()
  assert.deepEqual(await pawl.check({ client, serve, logger: recorder() }), [])
  await run.signal('delivered')
  assert.equal(((await run.result()) as unknown[])[0], 1)
  const outcome = await pawl.replay(await run.record(), { serve })
  outcome.assertSame()
}

for (const variant of ['plain call', 'step key', 'values', 'inline step']) {
  for (const first of ['fix', 'verdict']) {
    test(`an order corrects its arguments (${variant}) if the ${first} comes first`, async (t) => {
      const name = `${variant}_${first}`.replace(' ', '_')
      const { shipped, keys, steps, order, ref } = declareOrder(name, variant)
      const deploy = deployer(t, name, { ...productionHooks, replayClosures: first === 'fix' })
      const run = await client.start((await deploy(order('name'), steps)).fn, undefined)
      await until(() => isParked(run, ref))
      if (first === 'verdict') await run.resolve(ref, 'not-happened')
      const { serve } = await deploy(order('street'), steps)
      if (first === 'fix') {
        const [finding] = await pawl.check({ client, serve, logger: recorder() })
        assert.match(finding?.reason ?? '', /other arguments.*pawl execution resolve --not-happened/)
        assert.doesNotMatch(finding?.reason ?? '', /dropped/)
        await run.resolve(ref, 'not-happened')
      } else {
        await run.retry()
      }
      await finish(run, () => deploy(order('street'), steps))
      assert.deepEqual([shipped, keys.size], [['street'], 2])
    })
  }
}

test('an order corrects a call that an operator has failed, and corrects it again', async (t) => {
  const { shipped, keys, steps, order, ref } = declareOrder('twice', 'values')
  const deploy = deployer(t, 'twice')
  const run = await client.start((await deploy(order('name'), steps)).fn, undefined)
  await until(() => isParked(run, ref))
  await deploy(order('city'), steps)
  await run.resolve(ref, { error: '' })
  await stallOf(run, /other arguments.*--not-happened/)
  await run.resolve(ref, 'not-happened')
  await until(() => isParked(run, `${ref}__again`))
  await run.resolve(`${ref}__again`, 'not-happened')
  await deploy(order('street'), steps)
  await run.retry()
  await finish(run, () => deploy(order('street'), steps))
  assert.deepEqual([shipped, keys.size], [['street'], 3])
})

test('a step key accepts other arguments once its first call is known to have had no effect', async (t) => {
  const { shipped, keys, steps, ref } = declareOrder('same_key', 'step key')
  const ship = (steps[0] as pawl.Step<string, number>).options({ key: 'parcel', onError: 'raise' })
  const order = async () => {
    const count = await ship('name').catch(() => ship('street'))
    await pawl.waitFor('delivered')
    return [count]
  }
  const deploy = deployer(t, 'same_key')
  const run = await client.start((await deploy(order, steps)).fn, undefined)
  await stallOf(run, /with the key of the call.*--not-happened/)
  await run.resolve(ref, 'not-happened')
  await finish(run, () => deploy(order, steps))
  assert.deepEqual([shipped, keys.size], [['street'], 2])
})

test('an operator abandons a hanging attempt, and its retry has the same key', async (t) => {
  const keys: string[] = []
  const hanging = gate()
  after(hanging.open)
  const step = pawl.step('hangs', () => (keys.push(pawl.attempt().idempotencyKey) > 1 ? undefined : hanging.opened))
  const run = await client.start((await deployer(t, 'abandons')(() => step(), [step])).fn, undefined)
  await until(() => keys.length > 0)
  await run.resolve('hangs', 'abandon')
  await run.result()
  assert.deepEqual(keys, [keys[0], keys[0]])
})

for (const recipe of ['its removal', 'was']) {
  test(`the orders before and after an unguarded replacement pay once with a guard and ${recipe}`, async (t) => {
    const name = recipe.replace(' ', '_')
    const payments: string[] = []
    const card = pawl.step(`${name}_card`, () => void payments.push('card'))
    const psp = pawl.step(`${name}_psp`, () => void payments.push('psp'))
    const order = (charge: () => Promise<unknown>) => () => charge().then(() => pawl.waitFor('delivered'))
    const deploy = deployer(t, name)
    const begin = async (charge: pawl.Step<void, null>) => {
      const run = await client.start((await deploy(order(charge), [charge])).fn, undefined)
      await until(() => isWaiting(run))
      return run
    }
    const [older, newer] = [await begin(card), await begin(psp)]
    await older.signal('delivered')
    const advice = await stallOf(older, /in place of the recorded call/)
    assert.match(advice, /only renamed, add \{ was: .*otherwise guard the change with pawl.since/)
    assert.doesNotMatch(advice, /dropped/)

    const recorded = recipe === 'was' ? pawl.remoteStep<void>(card.name, { was: [psp.name] }) : card
    const { fn } = await deploy(
      order(() => (pawl.since('psp') ? psp() : recorded())),
      [card, psp],
    )
    await older.result()
    const guarded = await client.start(fn, undefined)
    await until(() => isWaiting(guarded))
    await newer.signal('delivered')
    if (recipe !== 'was') {
      assert.doesNotMatch(await stallOf(newer, /and then remove that guard/), /dropped/)
      await deploy(order(psp), [psp], { dropped: ['since.psp'] })
    }
    await guarded.signal('delivered')
    await Promise.all([newer.result(), guarded.result()])
    assert.deepEqual(payments, ['card', 'psp', 'psp'])
  })
}

test('a join with another input names the safe remedies first', async (t) => {
  const child = pawl.durableFn('joined', (run: number) => run)
  const keyed = child.options({ key: 'seller' })
  const { fn } = await deployer(t, 'joins')(() => keyed(1).then(() => keyed(2)), [child])
  await stallOf(
    await client.start(fn, undefined),
    /pass the same input, or use \{ strict: false \}.*does the work again/,
  )
})
