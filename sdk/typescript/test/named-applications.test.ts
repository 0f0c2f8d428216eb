// Named applications, and the compensations of remote steps.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as pawl from '../dist/esm/index.js'
import { testKit } from '../dist/esm/testing.js'
import { cluster, collect, recorder, until, work } from './support.js'

const { address, control, client } = await cluster()
const triggers = [pawl.cron('nightly', '0 2 1 1 *')]

function labelled(name: string, label = '') {
  const step = pawl.step(`${name}_label`, () => label)
  return [pawl.durableFn(name, () => step()), step] as const
}

function untilOpen(execution: pawl.Execution<unknown>, ref: string): Promise<void> {
  return until(async () => (await collect(execution.tasks())).some((task) => task.ref === ref))
}

async function schedules(prefix: string): Promise<string[]> {
  const { schedules } = await client.api.schedules.list()
  return schedules.map(({ name }) => name).filter((name) => name.startsWith(prefix))
}

test('a retry waits for its own application', async (t) => {
  const attempts: string[] = []
  const [library] = labelled('library')
  const service = (name: string) => {
    const update = pawl.step('update', { retries: { delay: '30s' } }, () => {
      if (attempts.push(name) === 1) throw new Error('the database is down')
      return name
    })
    return [pawl.durableFn(name, () => update()), update, library] as const
  }
  const [orders, tickets] = [service('orders'), service('tickets')]
  process.env.PAWL_BUILD = 'tickets'
  t.after(() => delete process.env.PAWL_BUILD)
  await work(t, { address, serve: tickets }).ready
  const first = work(t, { address, serve: orders, build: 'orders' })
  await first.ready
  const order = await client.start(orders[0], undefined)
  await until(() => attempts.length > 0)
  await first.stop()
  const skip = async () => (await fetch(`${control}/skip?by=2m&timeout=200ms`, { method: 'POST' })).text()
  await until(async () => (await skip()).includes('no worker takes the ready tasks of queue update'))
  assert.equal(await client.run(tickets[0], undefined), 'tickets')
  assert.deepEqual([attempts, (await order.get()).status], [['orders', 'tickets'], 'RUNNING'])
  work(t, { address, serve: orders, build: 'orders' })
  assert.deepEqual([await order.result(), (await order.get()).application], ['orders', 'orders'])
})

test('a rolling restart names a running program', async (t) => {
  const counter = pawl.entity('Counter', { total: 0 }, { add: (state) => ++state.total })
  const report = pawl.durableFn('report', { triggers }, () => counter('all').add())
  const order = pawl.durableFn('order', async () => {
    await counter('all').add()
    await pawl.waitFor('go')
    return counter('all').add()
  })
  const serve = [counter, report, order]
  const unnamed = work(t, { address, serve })
  await unnamed.ready
  const execution = await client.start(order, undefined)
  await untilOpen(execution, 'go')
  await work(t, { address, serve, build: 'rolling' }).ready
  await unnamed.stop()
  await execution.signal('go')
  assert.deepEqual([await execution.result(), (await execution.get()).application], [2, 'rolling'])
  assert.deepEqual(await schedules('report'), ['report.nightly'])
  const { executionId } = await client.api.schedules.run({ name: 'report.nightly' })
  assert.equal(await client.execution(executionId, report).result(), 3)
})

test('only prune removes the trigger of a renamed function', async (t) => {
  const logger = recorder()
  const options = { client: new pawl.Client({ address, logger }), build: 'pruned' }
  t.after(() => options.client.close())
  const serve = [pawl.durableFn('pruned_new', { triggers }, () => {})]
  await pawl.register({ ...options, serve: [pawl.durableFn('pruned_old', { triggers }, () => {})] })
  await pawl.register({ ...options, serve })
  assert.ok((await schedules('pruned_')).includes('pruned_old.nightly'))
  await pawl.register({ ...options, serve, prune: true })
  assert.deepEqual(await schedules('pruned_'), ['pruned_new.nightly'])
  assert.match(logger.lines.join('\n'), /application pruned: removed trigger pruned_old\.nightly/)

  for (const [invalid, problem] of [
    [{ build: '' }, /needs the name of the application/],
    [{ build: 'pruned/1' }, /pinned build pruned\/1/],
    [{ domain: 'laptop' }, /cannot have the domain laptop/],
    [{ prune: 'false' }, /prune is 'false'/],
  ] as const) {
    await assert.rejects(pawl.register({ ...options, serve, prune: true, ...(invalid as object) }), problem)
  }
})

test('PAWL_BUILD pins only the application of the option', async (t) => {
  process.env.PAWL_BUILD = 'pinned/4f2a'
  t.after(() => delete process.env.PAWL_BUILD)
  for (const build of ['pinned', 'pin']) await pawl.register({ client, serve: labelled(build), build })
  const { builds, applications } = await client.api.builds.list()
  const names = [...builds, ...applications].map(({ name }) => name).filter((name) => name.startsWith('pin'))
  assert.deepEqual(names, ['pinned/4f2a', 'pin'])
})

test('a name can have a domain', async (t) => {
  const serve = labelled('in_domain', 'laptop')
  await work(t, { address, serve, build: 'laptops', domain: 'laptop' }).ready
  assert.equal(await client.run(serve[0], undefined, { taskToDomain: { '*': 'laptop' } }), 'laptop')
  const { applications } = await client.api.builds.list()
  assert.deepEqual(applications.find(({ name }) => name === 'laptops')?.names, [])
})

test('a remote call runs only its own compensation', async (t) => {
  const refunds: number[] = []
  const refund = pawl.step('refund', (cents: number) => void refunds.push(cents))
  const charge = pawl.step('charge', { compensation: refund }, (cents: number) => cents)
  const checkout = (compensation?: pawl.Declaration) => {
    const remote = pawl.remoteStep<number>('charge', { compensation })
    return pawl.durableFn('checkout', async (cents: number) => {
      await remote(cents)
      await pawl.waitFor('shipped')
    })
  }
  const start = async (target: pawl.Startable<number, unknown>, cents: number) => {
    const execution = await client.start(target, cents)
    await untilOpen(execution, 'shipped')
    return execution
  }
  const cancel = async (execution: pawl.Execution<unknown>) => {
    await execution.cancel()
    await assert.rejects(execution.result(), pawl.ExecutionFailed)
    return (await execution.get()).missingCompensations?.map(({ step, compensation }) => [step, compensation])
  }

  await work(t, { address, serve: [charge, refund], build: 'payments' }).ready
  const [logger, old] = [recorder(), checkout()]
  const worker = work(t, { address, serve: [old], build: 'checkout', logger })
  await worker.ready
  const [lost, stillOpen] = [await start(old, 1), await start(old, 2)]
  assert.deepEqual([await cancel(lost), refunds], [[['charge', 'refund']], []])
  assert.equal(logger.lines.filter((line) => line.includes('refund')).length, 1)
  await worker.stop()

  const fixed = checkout(pawl.remoteStep('refund'))
  assert.deepEqual(await pawl.check({ client, serve: [fixed], query: `workflowId = '${stillOpen.id}'` }), [])
  work(t, { address, serve: [fixed], build: 'checkout' })
  assert.deepEqual([await cancel(stillOpen), await cancel(await start(fixed, 3))], [undefined, undefined])
  assert.deepEqual(refunds, [2, 3])
})

test('a worker reports a step that is also remote', async (t) => {
  const [, step] = labelled('twice', 'own')
  const remote = pawl.remoteStep<void>(step.name)
  const [caller, logger] = [pawl.durableFn('twice', () => remote()), recorder()]
  await work(t, { address, serve: [caller, step], logger }).ready
  assert.equal(await client.run(caller, undefined), 'own')
  assert.equal(logger.lines.filter((line) => line.includes('serves and declares as remote: twice_label;')).length, 1)
})

test('a test kit shares its declarations with a named worker', async (t) => {
  const [first, second] = [labelled('first', 'a'), labelled('second', 'b')]
  const kit = await testKit(t, { serve: [...first, ...second] })
  assert.equal(await kit.run(first[0], undefined), 'a')
  const worker = work(t, { serve: first, build: 'shop' })
  const execution = await kit.start(first[0], undefined)
  assert.deepEqual([await execution.result(), (await execution.get()).application], ['a', 'shop'])
  assert.equal(await kit.run(second[0], undefined), 'b')
  await worker.stop()
  assert.equal(await kit.run(first[0], undefined), 'a')
})
