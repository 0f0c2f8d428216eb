import assert from 'node:assert/strict'
import { once } from 'node:events'
import { type AddressInfo, createServer } from 'node:net'
import { test } from 'node:test'
import * as pawl from '../dist/esm/index.js'
import { startServer } from '../dist/esm/server-process.js'
import { until, work } from './support.js'

const serve = [pawl.step('idle', async () => {})]

test('an outage fails only the readiness probe', async (t) => {
  const server = await startServer(['sandbox', '--skip-time', '--nodes', '1'])
  t.after(() => server.stop())
  const occupant = createServer().listen(0, '127.0.0.1')
  await once(occupant, 'listening')
  const healthAddress = `127.0.0.1:${(occupant.address() as AddressInfo).port}`
  const options = { address: server.ready.addr, serve, healthAddress }
  await assert.rejects(work(t, options).stopped, /give each worker its own healthAddress/)
  await once(occupant.close(), 'close')

  const status = async (path: string) => (await fetch(`http://${healthAddress}${path}`)).status
  const worker = work(t, options)
  await worker.ready
  await until(async () => (await status('/readyz')) === 200)
  await server.stop()
  await until(async () => (await status('/readyz')) === 503)
  assert.deepEqual([await status('/livez'), await status('/other')], [200, 404])
  await worker.kill()
  await assert.rejects(status('/livez'))
})

test('an invalid health address is refused', () => {
  for (const healthAddress of ['8081', '127.0.0.1:0', '127.0.0.1:70000', 'http://127.0.0.1:8081']) {
    assert.throws(() => new pawl.Worker({ serve, healthAddress }), /must be HOST:PORT or :PORT/)
  }
})
