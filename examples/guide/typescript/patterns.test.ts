import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as pawl from '@pawlhq/sdk'
import { testKit } from '@pawlhq/sdk/testing'
import { catalog, checkout, shipped } from './guide.js'
import { mailbox, polls } from './pattern-fakes.js'
import * as patterns from './patterns.js'
import { bank, Catalog, locks } from './services.js'

const resources = [catalog.provide(new Catalog({}))]

test('values, polling, step keys and continuation', async (t) => {
  const kit = await testKit(t, { resources })
  const ticket = await kit.start(patterns.issueTicket, undefined)
  const [uuid, now, random, execution] = await ticket.result()
  assert.ok(uuid.length === 36 && Date.parse(now) && Number(random) < 1)
  assert.equal(execution, ticket.id)

  await kit.run(patterns.awaitExport, 'sales')
  assert.deepEqual(polls, [polls[0], polls[0], polls[0]])

  await kit.run(patterns.chargeInvoice, 'inv-7')
  assert.equal(bank.total(), 500)

  bank.reset()
  const run = await kit.start(patterns.membership, 1)
  await kit.advance('31 days')
  const state = await run.state() // in a client
  assert.deepEqual([state, bank.total()], [{ paid: 2 }, 1800])
})

test('errors and cancellation', async (t) => {
  const kit = await testKit(t, { resources })
  assert.equal(await kit.run(patterns.choosePayment, 500), 'card')
  assert.equal(await kit.run(patterns.choosePayment, 5000), 'invoice')
  await assert.rejects(kit.run(patterns.closeAccount, 'eve'), /over the limit/)
  assert.equal(locks.size, 0)
  await assert.rejects(kit.run(patterns.uploadTable, 1_000_000, { key: 'upload' }), { status: 'TERMINATED' })

  assert.equal(await kit.run(patterns.trackParcel, undefined), 'overdue')
  const results: unknown[] = []
  await kit.explore(patterns.trackParcel, undefined, {
    signals: { shipped: ['P7'] },
    faults: ['timeout during email_customer'],
    check: ({ output, error }) => void results.push(error ? 'failed' : output),
  })
  assert.deepEqual(new Set(results), new Set(['P7'])) // The function never receives the step's timeout.
})

test('parallel work and children', async (t) => {
  const kit = await testKit(t, { resources })
  mailbox.length = 0
  assert.deepEqual(await kit.run(patterns.refreshRates, ['air', 'rail']), [300, 400])
  assert.deepEqual(await kit.run(patterns.refreshRates, ['truck']), [500])
  assert.equal(await kit.run(patterns.lowestRate, undefined), 300)
  assert.ok([300, 400].includes(await kit.run(patterns.firstRate, undefined)))
  assert.deepEqual(await kit.run(patterns.askShipping, undefined), [300, 400])

  const run = await kit.start(patterns.reportDelay, undefined)
  await kit.advance('2 days')
  await run.signal(shipped, 'P7')
  assert.equal(await run.result(), 'P7')

  kit.mock(checkout, () => 'P8')
  await kit.run(patterns.buyGift, undefined)
  assert.deepEqual(mailbox, ['delayed', 'P8'])
})

test('an open execution survives a code change', async (t) => {
  const kit = await testKit(t, { serve: [] })
  const sendFax = pawl.step('send_fax', (user: string) => user)
  const oldEnroll = pawl.durableFn('enroll', async (user: string) => {
    await sendFax(user)
    await pawl.remoteStep('send_letter')(user)
    await pawl.sleep('7 days')
  })
  mailbox.length = 0
  const oldWorker = new pawl.Worker({ serve: [oldEnroll, sendFax, patterns.sendGreeting] })
  const run = await kit.start(oldEnroll, 'ada')
  await kit.advance(0)
  await oldWorker.stop()

  const declarations = [patterns.enroll, patterns.screenUser, patterns.sendGreeting, patterns.emailCustomer]
  const findings = await pawl.check({ serve: declarations })
  assert.deepEqual(findings, [])

  const worker = new pawl.Worker({ serve: declarations })
  await run.result()
  await kit.run(patterns.enroll, 'bob')
  await worker.stop()
  assert.deepEqual(mailbox, ['greeted ada', 'ada', 'screened bob', 'greeted bob', 'bob'])
})
