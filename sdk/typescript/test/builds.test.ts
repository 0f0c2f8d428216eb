// Pinned builds, from the worker's option to a drained build.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as pawl from '../dist/esm/index.js'
import { testKit } from '../dist/esm/testing.js'
import { cluster, recorder, until, work } from './support.js'

process.env.PAWL_BUILD = 'shop/a'
const { address, client } = await cluster()

function program(label: string, retries = 1) {
  const step = pawl.step('label', { retries }, () => label)
  const order = pawl.fn('order', async () => {
    await pawl.waitFor('go')
    return [label, await step(), await step.options({ domain: 'host-1' })()].join('')
  })
  return [order, step] as const
}

async function finish(execution: pawl.Execution<string>): Promise<string> {
  await execution.signal('go')
  return execution.result()
}

test('an execution stays on its build', async (t) => {
  const [order, step] = program('b')
  const { builds } = client.api
  const logger = recorder()
  await work(t, { address, serve: program('a'), stepDomain: 'host-1', logger }).ready
  work(t, { address, serve: [order], build: 'shop/b' })
  work(t, { address, serve: [step], build: 'shop/b', stepDomain: 'host-1' })
  await until(async () => (await builds.list()).builds.flatMap(({ workers }) => workers).length === 3)
  assert.match(logger.lines.join(), /pawl build promote shop\/a/)
  await builds.promote({ name: 'shop/a' })
  const old = await client.start(order, undefined)
  assert.equal(await finish(await client.start(order, undefined, { build: 'shop/b' })), 'bbb')
  await builds.promote({ name: 'shop/b' })
  assert.equal(await finish(await client.start(order, undefined)), 'bbb')
  assert.deepEqual([await finish(old), (await old.get()).build], ['aaa', 'shop/a'])
  assert.ok((await builds.get({ name: 'shop/a' })).build?.drained)

  await assert.rejects(work(t, { address, serve: program('a', 2) }).stopped, /shop\/a.*label/)
  assert.throws(() => work(t, { address, serve: [order], domain: 'laptop' }), /both the build shop\/a and the domain/)
})

test('a test kit ignores PAWL_BUILD', async (t) => {
  const [, step] = program('a')
  const kit = await testKit(t, { serve: [step] })
  await work(t, { serve: [step] }).ready
  assert.equal(await kit.run(step, undefined), 'a')
  assert.deepEqual((await kit.client.api.builds.list()).builds, [])
})
