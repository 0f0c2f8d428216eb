// typescript.md of 0.5.0: "A step that blocks the event loop keeps its lease, but delays all other steps."
import assert from 'node:assert/strict'
import { spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { createInterface } from 'node:readline'
import { test } from 'node:test'
import * as pawl from '@pawlhq/sdk'

test('a long CPU-bound step runs once, the steps after it use one attempt, and doctor keeps its exit code', async (t) => {
  const binary = process.env.PAWL_BINARY!
  const server = spawn(binary, ['sandbox', '--skip-time', '--nodes', '1'], { stdio: ['pipe', 'pipe', 'inherit'] })
  t.after(() => server.kill())
  const [ready] = await once(createInterface(server.stdout), 'line')
  const { addr: address } = JSON.parse(ready)
  const client = new pawl.Client({ address })
  const doctor = () => {
    const { findings } = JSON.parse(spawnSync(binary, ['doctor', '-o', 'json', '--address', address]).stdout.toString())
    return JSON.stringify(findings ?? []) // The findings determine the exit code.
  }
  const effects: string[] = []
  const render = pawl.step('render', { retries: 0 }, () => {
    effects.push('render')
    for (const end = Date.now() + 12_000; Date.now() < end;)
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 100)
    return doctor()
  })
  const pay = pawl.step('pay', { retries: 0 }, (id: string) => void effects.push(id))
  const order = pawl.fn('order', async () => (await Promise.all([render(), pay('a'), pay('b')]))[0])
  const worker = new pawl.Worker({ address, serve: [order, render, pay] })
  try {
    await worker.ready
    const run = await client.start(order, undefined)
    assert.doesNotMatch(await run.result(), /worker/)
    for await (const { attempt } of run.tasks()) assert.equal(attempt, 1)
    assert.deepEqual(effects.sort(), ['a', 'b', 'render'])
  } finally {
    await worker.stop()
  }
})
