import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as pawl from '../dist/esm/index.js'
import { type Outcome, testKit } from '../dist/esm/testing.js'
import { recorder } from './support.js'

/** The charged cents by idempotency key. */
const charges = new Map<string, number>()
const debit = (cents: number) => void charges.set(pawl.attempt().idempotencyKey, cents)
const refund = pawl.step('refund', () => charges.delete(pawl.attempt().compensatedKey))
const charge = pawl.step('charge', { strict: true, compensation: refund }, debit)
const chargeWithoutRefund = pawl.step('charge_without_refund', debit)

const ship = pawl.fn('ship', async () => {
  await pawl.sleep('1h')
  return pawl.waitFor<string>('shipped', { timeout: '5s' })
})
const checkout = pawl.fn('checkout', async (cents: number) => {
  await charge(cents)
  return ship()
})
const installments = pawl.fn('installments', async (count: number) => {
  for (let i = 0; i < count; i++) await charge(100 / count)
})
const split = pawl.fn('split', async () => void (await Promise.all([charge(30), charge(70)])))
const careless = pawl.fn('careless', async () => chargeWithoutRefund(100))
const buggyHandler = pawl.fn('buggy_handler', async () => {
  try {
    await charge(100)
  } catch {
    throw new TypeError('no fallback')
  }
})
const forever = pawl.fn('forever', () => pawl.waitFor('never'))

const logger = recorder()
const total = () => [...charges.values()].reduce((sum, cents) => sum + cents, 0)
const balanced = {
  setup: () => charges.clear(),
  check: async ({ error }: Outcome<unknown>) => assert.equal(total(), error ? 0 : 100),
}

test('every step and wait gets its faults', async (t) => {
  const kit = await testKit(t, { logger })
  const seen: unknown[] = []
  await kit.explore(checkout, 100, {
    signals: { shipped: ['P7'] },
    setup: balanced.setup,
    check: ({ faults, error, output }) => seen.push([...faults, error?.status ?? output, total()]),
  })
  assert.deepEqual(seen, [
    ['P7', 100],
    ['crash after charge', 'P7', 100],
    ['cancel during charge', 'TERMINATED', 0],
    ['fail before charge', 'FAILED', 0],
    ['fail after charge', 'FAILED', 0],
    ['cancel during sleep', 'TERMINATED', 0],
    ['cancel during shipped', 'TERMINATED', 0],
  ])
})

test('a wait without a payload times out', async (t) => {
  const kit = await testKit(t, { logger })
  const check = ({ error }: Outcome<string>) => assert.match(String(error), /timed out/)
  assert.equal(await kit.explore(ship, undefined, { faults: [], check }), 1)
})

test('twenty steps need 81 runs', async (t) => {
  const kit = await testKit(t, { logger })
  assert.equal(await kit.explore(installments, 20, balanced), 81)
})

test('parallel steps get faults', async (t) => {
  const kit = await testKit(t, { logger })
  assert.equal(await kit.explore(split, undefined, balanced), 9)
})

test('a missing refund is found', async (t) => {
  const kit = await testKit(t, { logger })
  const explored = kit.explore(careless, undefined, { ...balanced, depth: 2 })
  await assert.rejects(explored, /faults: \["fail after charge_without_refund"\]/)
})

test('a repeated refund needs two faults, and can be reproduced', async (t) => {
  const kit = await testKit(t, { logger })
  const calls = kit.mock(refund, () => true)
  const once = { setup: () => calls.splice(0), check: () => calls.length <= 1 }
  const faults = ['fail before charge', 'crash after refund']
  const message = `explore: the shortest failing sequence is faults: ${JSON.stringify(faults)}\ncheck returned false`
  assert.equal(await kit.explore(installments, 1, once), 5)
  await assert.rejects(kit.explore(installments, 1, { ...once, depth: 2 }), { message })
  await assert.rejects(kit.explore(installments, 1, { ...once, faults }), { message })
})

test('stalls and endless waits fail the test', async (t) => {
  const kit = await testKit(t, { logger })
  await assert.rejects(kit.explore(forever, undefined, balanced), /without a fault failed\n.*never/)
  await assert.rejects(kit.explore(buggyHandler, undefined, balanced), /\["fail before charge"\]\n.*stalled.*fallback/)
})

test('an incomplete exploration fails the test', async (t) => {
  const kit = await testKit(t, { logger })
  const explore = (options: object) => kit.explore(installments, 1, { ...balanced, ...options })
  await assert.rejects(explore({ maxRuns: 2 }), /raise maxRuns/)
  await assert.rejects(explore({ faults: ['crash after typo'] }), /only \[\] occurred/)
  await assert.rejects(explore({ depth: 0 }), /at least 1/)
  await assert.rejects(explore({ signals: { shipped: 'P7' } }), /not an array/)
})

const impatient = (name: string, options: pawl.FunctionOptions<void>, key?: string) =>
  pawl.fn(name, options, async () => {
    const paid = () =>
      charge
        .options({ key })(100)
        .then(() => true)
    while (!(await pawl.race(paid, () => pawl.sleep('1m')))) await remind()
  })
const remind = pawl.step('remind', () => {})
const paysTwice = impatient('pays_twice', {})
const lacksKey = impatient('lacks_key', { strict: true })
const hasKey = impatient('has_key', { strict: true }, 'order')
const limited = pawl.step('limited', { timeout: '1m', retries: 0, compensation: refund }, debit)
const catchesTimeout = pawl.fn('catches_timeout', () =>
  limited(100).catch((error: unknown) => (error instanceof pawl.TimedOut ? limited(100) : Promise.reject(error))),
)
const parking = pawl.step('parking', { timeout: '1m', retries: 0, park: true }, debit)
const repairable = pawl.fn('repairable', { strict: true }, () => parking(100))
const keyedParent = pawl.fn('keyed_parent', () => careless.options({ key: 'order' })())

test('a step that outlasts its timer exposes a second payment', async (t) => {
  const kit = await testKit(t, { logger })
  await assert.rejects(
    kit.explore(paysTwice, undefined, { ...balanced, allFaults: true }),
    /\["timeout during charge"\].*200/s,
  )
  await assert.rejects(
    kit.explore(catchesTimeout, undefined, { ...balanced, faults: ['timeout during limited'] }),
    /200 !== 100/,
  )
  await assert.rejects(kit.explore(lacksKey, undefined, balanced), /\["timeout during charge"\].*is unknown/s)
  assert.equal(await kit.explore(hasKey, undefined, balanced), 5)
})

test('a failed execution is retried, and a parked call is resumed', async (t) => {
  const kit = await testKit(t, { logger })
  const seen: unknown[] = []
  const check = ({ faults, error }: Outcome<unknown>) => seen.push([...faults, error?.status, total()])
  await kit.explore(repairable, undefined, { ...balanced, check })
  assert.deepEqual(seen.slice(-3), [
    ['fail after parking', 'FAILED', 100],
    ['retry after parking', undefined, 100],
    ['timeout during parking', undefined, 100],
  ])
})

test('each run has fresh keys, and a fault that does not occur fails the test', async (t) => {
  const kit = await testKit(t, { logger })
  const calls = kit.mock(chargeWithoutRefund, () => null)
  assert.equal(await kit.explore(keyedParent, undefined, { check: () => true }), 5)
  assert.equal(calls.length, 5) // The crash runs the step twice, and "fail before" skips it.
  await kit.explore(keyedParent, undefined, { check: () => true, faults: ['fail before charge_without_refund'] })
  const check = () => kit.mock(careless, () => null)
  await assert.rejects(kit.explore(careless, undefined, { check }), /only \[\] occurred/)
})

const quote = pawl.step('quote', (name: string) => name)
const fastest = pawl.fn('fastest', async () => {
  const far = async () => quote(await quote('far'))
  if ((await pawl.race(() => quote('near'), far)) === 'far') await chargeWithoutRefund(100)
})

test('a fault that needs another winner of a race occurs', async (t) => {
  const kit = await testKit(t, { logger })
  await kit.explore(fastest, undefined, {
    ...balanced,
    faults: ['fail after charge_without_refund'],
    check: () => true,
  })
  assert.equal(total(), 100)
})

test('a child can be mocked, and a mock that cannot apply fails the test', async (t) => {
  const kit = await testKit(t, { logger, serve: [checkout, ship, charge] })
  const calls = kit.mock(ship, () => pawl.sleep('1h').then(() => 'P8'))
  assert.equal(await kit.run(checkout, 100), 'P8')
  assert.equal(calls.length, 1)
  assert.throws(() => kit.mock(pawl.remoteFn('elsewhere'), () => 0), /stand-in with pawl.fn/)
  kit.mock(split, () => null)
  await assert.rejects(kit.close(), /mock of split.v1 cannot apply/)
})
