// Programs that follow the manual of 0.3.0.
import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { EventEmitter, once } from 'node:events'
import { createInterface } from 'node:readline'
import { test } from 'node:test'
import * as pawl from '@pawlhq/sdk'
import { testKit } from '@pawlhq/sdk/testing'

// functions.md: "A step's name is a task type", whose retryCount limits the attempts.
test('a step without retries runs once if its result is circular', async (t) => {
  let runs = 0
  const mailer = new EventEmitter()
  const send = pawl.step('send', (to: string) => {
    mailer.emit('sent', ++runs)
    const response: pawl.JsonObject = { to }
    response.request = response
    return response
  })
  const notify = pawl.fn('notify', async (to: string) => void (await send(to)))
  // The test kit terminates a stalled execution, and would therefore hide a repeated step.
  const server = spawn(process.env.PAWL_BINARY!, ['sandbox', '--skip-time', '--nodes', '1'], {
    stdio: ['pipe', 'pipe', 'inherit'],
  })
  t.after(() => server.kill())
  const [ready] = await once(createInterface(server.stdout), 'line')
  const { addr: address, control } = JSON.parse(ready)
  const client = new pawl.Client({ address })
  await client.apply({ name: 'send', retryCount: 0 })
  const worker = new pawl.Worker({ address, serve: [notify, send] })
  try {
    await Promise.all([once(mailer, 'sent'), client.start(notify, 'ada')])
    assert.equal((await fetch(`${control}/skip?by=1m`, { method: 'POST' })).status, 200)
    assert.equal(runs, 1, 'the step was repeated')
  } finally {
    await worker.stop()
  }
})

// functions.md: "Calls that are still open when the function ends are canceled."
test('a return cancels an open child', async (t) => {
  const voided: string[] = []
  const voidOrder = pawl.step('void', (order: string) => voided.push(order))
  const expire = pawl.fn('expire', async (order: string) => {
    await pawl.sleep('1h')
    await voidOrder(order)
  })
  const checkout = pawl.fn('checkout', async (order: string) => {
    void expire(order)
    await pawl.waitFor('paid')
    return 'paid'
  })
  const kit = await testKit(t, { serve: [checkout, expire, voidOrder] })
  const run = await kit.start(checkout, 'order-1')
  await kit.advance('1m')
  await run.signal('paid', true)
  assert.equal(await run.result(), 'paid')
  await kit.advance('2h')
  assert.deepEqual(voided, [], 'the paid order was voided')
})

// typescript.md: "Options go between the name and the body." The types allow an object with further properties.
test('a step ignores unknown options', async () => {
  const settings = { was: ['bill'], team: 'payments' }
  assert.equal(await pawl.step('charge', settings, (cents: number) => cents)(5), 5)
})

// functions.md: "Schedules, event handlers, JSON workflows, the CLI and REST start a function by its name".
test('a scheduled function receives an input with the key result as an object', async (t) => {
  const grade = pawl.fn('grade', async (input: { result: string }) => ({
    grade: input.result ?? 'the input was unwrapped',
  }))
  const kit = await testKit(t, { serve: [grade] })
  await kit.advance(0)
  await kit.client.schedules.put('nightly', 'grade', { cron: '0 3 * * *', input: { result: 'passed' } })
  const run = kit.client.execution(await kit.client.schedules.run('nightly'))
  assert.deepEqual(await run.result(), { grade: 'passed' })
})
