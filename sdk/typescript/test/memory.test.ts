// PAWL_EXECUTIONS=100000 selects the full run.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import * as pawl from '../dist/esm/index.js'
import { cluster, work } from './support.js'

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
  work(t, { address, serve: [f, echo] })
  let started = 0
  const memoryAfter = async (count: number) => {
    const loop = async () => {
      while (started < count) await client.run(f, String(started++).padEnd(4096))
    }
    await Promise.all(Array.from({ length: 64 }, loop))
    collectGarbage()
    const { heapUsed, rss } = process.memoryUsage()
    t.diagnostic(`${count} executions: heap ${heapUsed >> 10} KiB, resident ${Math.round(rss / 2 ** 20)} MiB`)
    return heapUsed
  }
  const early = await memoryAfter(Math.max(total / 10, 500))
  // One retained input for each execution would exceed the allowance several times.
  assert.ok((await memoryAfter(total)) - early < 2 << 20)
})
