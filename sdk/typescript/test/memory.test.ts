// PAWL_EXECUTIONS=100000 selects the full run.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setImmediate } from 'node:timers/promises'
import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import * as pawl from '../dist/esm/index.js'
import { cluster, until, work } from './support.js'

setFlagsFromString('--expose-gc')
const collectGarbage = runInNewContext('gc') as () => void
const total = Number(process.env.PAWL_EXECUTIONS ?? 2000)
const { address, client } = await cluster()

test('memory does not grow with the number of executions', async (t) => {
  const echo = pawl.step('echo', (text: string) => text)
  const f = pawl.fn('three', async (text: string) =>
    pawl.race(
      async () => echo(await echo(await echo(text))),
      () => pawl.waitFor('s'),
    ),
  )
  const worker = work(t, { address, serve: [f, echo] })
  const { runs } = (worker as unknown as { dispatcher: { runs: Map<number, unknown> } }).dispatcher
  let started = 0
  const memoryAfter = async (count: number) => {
    const loop = async () => {
      while (started < count) await client.run(f, String(started++).padEnd(4096))
    }
    await Promise.all(Array.from({ length: 64 }, loop))
    // A client can get its result before the worker gets the acknowledgement that unloads the function.
    await until(() => runs.size === 0)
    collectGarbage()
    // The test runner keeps a table of all promises, and removes the collected ones in the next turn of the event loop.
    await setImmediate()
    collectGarbage()
    const { heapUsed, rss } = process.memoryUsage()
    t.diagnostic(`${count} executions: heap ${heapUsed >> 10} KiB, resident ${Math.round(rss / 2 ** 20)} MiB`)
    return heapUsed
  }
  const early = await memoryAfter(Math.max(total / 10, 500))
  const growth = (await memoryAfter(total)) - early
  // One retained input for each execution would exceed the allowance several times.
  assert.ok(growth < 2 << 20, `the heap grew by ${growth >> 10} KiB`)
})
