import assert from 'node:assert/strict'
import { spawn, spawnSync } from 'node:child_process'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test, type TestContext } from 'node:test'
import { fileURLToPath } from 'node:url'
import { create } from '@bufbuild/protobuf'
import { WorkResponseSchema } from '../dist/esm/gen/worker_pb.js'
import type * as pawl from '../dist/esm/index.js'
import { Claims } from '../dist/esm/work-stream/claims.js'
import { LoopMonitor } from '../dist/esm/work-stream/loop-monitor.js'
import type { WorkStreamConfig } from '../dist/esm/work-stream/messages.js'
import { WorkStream } from '../dist/esm/work-stream/work-stream.js'
import { declare } from './blocking-program.js'
import { binary, cluster, collect, temporaryDirectory, until, work } from './support.js'

/** Starts a cluster, and a worker with the name "first" in its own process. */
async function start(t: TestContext) {
  const { address, client } = await cluster()
  const directory = temporaryDirectory(t)
  writeFileSync(join(directory, 'ledger'), '')
  const program = fileURLToPath(new URL('blocking-program.js', import.meta.url))
  const child = spawn(process.execPath, [program, address, directory], { stdio: 'ignore' })
  t.after(() => child.kill('SIGKILL'))
  const first = async () => (await client.api.workers.list({})).workers.find(({ name }) => name.startsWith('first'))
  await until(async () => (await first())?.free)
  return {
    address,
    client,
    first,
    code: declare(directory, 'second'),
    ledger: () => readFileSync(join(directory, 'ledger'), 'utf8').split('\n').filter(Boolean).sort(),
    release: () => writeFileSync(join(directory, 'released'), ''),
    cli: (...args: string[]) => spawnSync(binary, [...args, '--address', address], { encoding: 'utf8' }).stdout,
  }
}

async function assertOneAttemptEach(runs: pawl.Execution<unknown>[]): Promise<void> {
  for (const run of runs) {
    await run.result()
    for (const { attempt, status } of await collect(run.tasks())) assert.deepEqual([attempt, status], [1, 'COMPLETED'])
  }
}

test('the tasks of a blocked worker move to another worker, and never start on the first', async (t) => {
  const { address, client, first, code, ledger, release, cli } = await start(t)
  const hanging = await client.start(code.hanging, undefined)
  await until(() => ledger().length > 0)
  const runs = await Promise.all([client.start(code.order, 'a'), client.start(code.pay, 'b')])
  const second = work(t, { address, serve: Object.values(code) })
  await until(() => ledger().length === 3)
  await assertOneAttemptEach(runs)
  assert.equal(await hanging.result(), 'timed out')
  await until(async () => (await first())?.overdue)
  assert.match(cli('doctor'), /worker "first\S+" still holds 1 timed-out or canceled task, and has been blocked/)
  assert.match(cli('worker', 'list'), /first\S+ +\S+ +blocked +0 +0 /)

  await second.stop()
  release()
  await client.run(code.order, 'c')
  assert.deepEqual(ledger(), ['a on second', 'b on second', 'block on first', 'c on first'])
  await until(async () => (await first())?.free === 64)
})

test('the tasks of a single worker wait in their queues for a long step, and use no attempt', async (t) => {
  const { client, first, code, ledger, release, cli } = await start(t)
  const siblings = await client.start(code.siblings, undefined)
  await until(() => ledger().length > 0)
  const job = await client.start(code.pay, 'job')
  await until(async () => ((await first())?.blockedMillis ?? 0n) > 9000n) // The timeout of pay is shorter.
  assert.match(cli('execution', 'why', job.id), /Worker "first\S+" serves "pay", but has been blocked/)
  assert.match(cli('execution', 'why', siblings.id), /is running the task.*The worker has been blocked/)
  const { findings, advice } = JSON.parse(cli('doctor', '-o', 'json'))
  assert.doesNotMatch(JSON.stringify(findings), /worker/)
  assert.match(JSON.stringify(advice), /first.*has been blocked/)
  release()
  await assertOneAttemptEach([siblings, job])
  assert.deepEqual(ledger(), ['block on first', 'job on first', 'sibling on first'])
})

test('a step with a short timeout returns before it times out', async (t) => {
  const { client, first, code, ledger, release } = await start(t)
  const hurried = await client.start(code.hurried, undefined)
  await until(() => ledger().length > 0)
  const job = await client.start(code.quick, 'job')
  await until(async () => ((await first())?.blockedMillis ?? 0n) > 3000n)
  release()
  await assertOneAttemptEach([hurried, job])
  assert.deepEqual(ledger(), ['block on first', 'job on first', 'local on first'])
})

test('a step that reaches the timeout of its task type while it waits never starts', (t) => {
  t.mock.timers.enable({ apis: ['setTimeout', 'setInterval'] })
  let now = 0
  t.mock.method(performance, 'now', () => now)
  const [claims, registration] = [new Claims(), { steps: [], functions: [] }]
  const stream = new WorkStream({ leaseMillis: 15_000, registration } as unknown as WorkStreamConfig, () => {}, claims)
  stream.attach({ send() {}, congested: () => false, close() {} })
  stream.receive(create(WorkResponseSchema, { tasks: [{ taskId: 'late', responseMillis: 15_000n }] }))
  for (; now < 1300; now += 100) t.mock.timers.tick(100)
  stream.receive(create(WorkResponseSchema, { results: [{ call: 1n, error: { code: 'stale_lease' } }] }))
  assert.equal(claims.claim(1), false)
})

test('either the main thread or the work stream gets a task, even if its cell is used again', () => {
  const claims = new Claims()
  const [started, returned] = [claims.offer(0), claims.offer(1)]
  assert.ok(claims.claim(started) && !claims.takeUnstarted(started) && !claims.takeResting(started))
  assert.ok(claims.takeUnstarted(returned))
  const successor = claims.offer(8192)
  assert.equal(successor, 8192 + returned)
  claims.rest(returned)
  claims.remove(returned)
  assert.ok(!claims.claim(returned) && claims.claim(successor))
  claims.rest(started)
  assert.ok(!claims.takeUnstarted(started) && claims.takeResting(started) && !claims.claim(started))
})

test('a task that keeps coming back outlasts the blocks that its worker has recovered from', () => {
  const monitor = new LoopMonitor()
  monitor.tick(0)
  monitor.tick(20_000)
  monitor.heard()
  const patience = [1, 2, 3].map(() => (monitor.noteReturn('task'), monitor.patience('task')))
  assert.deepEqual([...patience, monitor.patience('other')], [3000, 3000, 40_000, 3000])
})
