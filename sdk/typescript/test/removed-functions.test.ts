// pawl.check looks for deleted functions only if it checks the whole process, so this test needs its own file.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { create } from '../dist/esm/declarations.js'
import * as pawl from '../dist/esm/index.js'
import { spec } from '../dist/esm/spec.js'
import { Site } from './releases.js'
import { until } from './support.js'

test('check finds the open executions of a deleted forward-only function', async (t) => {
  const site = await Site.open(t)
  const { client, logger } = site
  const order = pawl.durableFn('order', () => pawl.waitFor('go').then(() => {}))
  const refund = pawl.durableFn('refund', () => {})
  // Unlike pawl.durableFn, create does not add a function to the declarations of the process.
  const undeclared = (name: string) => create({ ...order[spec], name })
  await site.serve([order, refund, undeclared('invoice')], { build: 'shop' })
  await site.serve([undeclared('ticket')])
  const { id } = await client.start(pawl.remoteFn('invoice'), null)
  await client.start(pawl.remoteFn('ticket'), null)

  const reason = 'version 1 of the function is not declared'
  assert.deepEqual(await pawl.check({ client, logger }), [
    { executionId: id, function: 'invoice', stalls: true, reason },
  ])
  assert.deepEqual(await pawl.check({ client, logger, serve: [order, refund] }), [])

  await site.serve([undeclared('invoice'), undeclared('reminder'), undeclared('receipt')])
  await until(async () => (await client.api.workers.list({})).workers.length === 3)
  assert.deepEqual(await pawl.check({ client, logger }), [])
  assert.match(logger.lines.splice(0).join(), /invoice .*continue only if another program serves them/)

  t.mock.method(client.api.functions, 'removed', () => Promise.reject(new pawl.PawlError('unimplemented', 'old node')))
  assert.deepEqual(await pawl.check({ client, logger }), [])
  assert.deepEqual(logger.lines, ['pawl: check cannot look for deleted functions: old node'])
})
