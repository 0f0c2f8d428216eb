import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import http2 from 'node:http2'
import type { AddressInfo } from 'node:net'
import { test } from 'node:test'
import { z } from 'zod'
import * as pawl from '../dist/esm/index.js'
import { cluster, collect, gate, recorder, until, work } from './support.js'

const { address, client } = await cluster()
const attempts = async (run: pawl.Execution<unknown>) => (await collect(run.tasks())).map((t) => `${t.ref} ${t.status}`)

test('large integers pass through inputs, steps, signals, state and streams', async (t) => {
  const big = 2n ** 64n + 1n
  let lease: unknown
  const echo = pawl.step('echo_big', async (value: number | bigint) => {
    lease = pawl.attempt().lease
    await pawl.emit(value)
    return value
  })
  const f = pawl.fn('big', async (value: number | bigint) => {
    pawl.setState({ value })
    return [await echo(value), await pawl.waitFor('s')]
  })
  work(t, { address, serve: [f, echo] })
  const run = await f.start(big, { client })
  await run.signal('s', -big)
  assert.deepEqual(await run.result(), [big, -big])
  assert.deepEqual(await run.state(), { value: big })
  assert.deepEqual(
    (await collect(run.stream())).map((chunk) => chunk.data),
    [big],
  )
  assert.equal(lease, (await client.api.executions.get({ executionId: run.id, tasks: true })).tasks.at(-2)?.doneLease)
  await assert.rejects(f.start(2 ** 60, { client }), pawl.PayloadError)
})

test('a step that blocks the event loop loses no lease', async (t) => {
  const blocked = gate()
  const other = pawl.step('other', () => blocked.opened)
  const block = pawl.step('block', () => {
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 5000)
    blocked.open()
  })
  const f = pawl.fn('blocking', async () => void (await Promise.all([other(), block()])))
  work(t, { address, serve: [f, block, other], leaseTime: '2s' })
  const run = await client.start(f, undefined)
  await run.result()
  assert.deepEqual(await attempts(run), ['$function COMPLETED', 'other COMPLETED', 'block COMPLETED'])
})

test('concurrency limits the running steps', async (t) => {
  let running = 0
  let most = 0
  const full = gate()
  const busy = pawl.step('busy', async (n: number) => {
    most = Math.max(most, ++running)
    if (running === 3) full.open()
    await full.opened
    await client.api.cluster.status()
    running--
    return n * 2
  })
  const f = pawl.fn('limited', () => pawl.each([1, 2, 3, 4, 5, 6, 7, 8], busy))
  work(t, { address, serve: [f, busy], concurrency: 3 })
  assert.deepEqual(await client.run(f, undefined), [2, 4, 6, 8, 10, 12, 14, 16])
  assert.equal(most, 3)
})

test('a step gets an abort signal when it loses a race, and at the drain timeout', async (t) => {
  const events: string[] = []
  const hang = pawl.step('hang', async () => {
    const { signal, number } = pawl.attempt()
    events.push(`attempt ${number}`)
    if (!signal.aborted) await once(signal, 'abort')
    events.push(signal.reason.message)
    signal.throwIfAborted()
  })
  const f = pawl.fn('racing', async () => pawl.race(hang, () => pawl.waitFor('stop')).then(() => hang()))
  const worker = work(t, { address, serve: [f, hang], drainTimeout: 0 })
  const run = await client.start(f, undefined)
  await until(() => events.length === 1)
  await run.signal('stop')
  await until(() => events.length === 3)
  await worker.stop()
  work(t, { address, serve: [f, hang] })
  await until(() => events.length === 5)
  const expected = [
    'attempt 1',
    'attempt 1',
    'attempt 1',
    'the function no longer waits for the step',
    'the worker is shutting down',
  ]
  assert.deepEqual(events.toSorted(), expected)
})

test('SIGTERM lets a running step finish, and the process exits by itself', async (t) => {
  const program = `
    import * as pawl from '${new URL('../dist/esm/index.js', import.meta.url)}'
    const slow = pawl.step('slow', () => new Promise((resolve) => process.once('SIGTERM', resolve).kill(process.pid)))
    pawl.fn('graceful', () => slow())
    await pawl.serve()`
  const f = pawl.fn('graceful', () => pawl.remoteStep('slow')(null))
  const run = await client.start(f, undefined)
  const child = spawn(process.execPath, ['--input-type=module', '-e', program], {
    env: { PAWL_ADDR: address },
    stdio: 'inherit',
  })
  t.after(() => child.kill('SIGKILL'))
  assert.deepEqual(await once(child, 'exit'), [0, null])
  work(t, { address, serve: [f] })
  assert.equal(await run.result(), 'SIGTERM')
  assert.deepEqual(await attempts(run), ['$function COMPLETED', 'slow COMPLETED'])
})

test('schemas convert values, and a wrong input fails at once', async (t) => {
  const dated = z.object({ at: z.coerce.date() })
  const next = pawl.step('next_day', { input: dated, output: dated }, ({ at }) => ({ at: new Date(+at + 86_400_000) }))
  const f = pawl.fn('dates', { input: dated }, async (input) => (await next(input)).at.getUTCDate())
  work(t, { address, serve: [f, next] })
  assert.equal(await client.run(f, { at: new Date(0) }), 2)
  assert.deepEqual(await next({ at: '1970-01-02' }), { at: new Date(2 * 86_400_000) })
  await assert.rejects(client.run(f, { at: 'never' }), { name: 'ExecutionFailed', reason: /^input: field at: / })
  await assert.rejects(client.run(next, { at: 'never' }), { status: 'FAILED', reason: /input: field at: / })
})

test('a step is not retried if another error wraps its Terminal error', async (t) => {
  let runs = 0
  const wrapped = pawl.step('wrapped_terminal', () => {
    if (++runs === 1) throw new Error('request failed', { cause: new pawl.Terminal('declined') })
  })
  work(t, { address, serve: [wrapped] })
  await assert.rejects(client.run(wrapped, undefined), /declined/)
  assert.equal(runs, 1)
})

test('a step serves a JSON workflow, and can snooze without using an attempt', async (t) => {
  let runs = 0
  const double = pawl.step('double', ({ n }: { n: number }) => {
    if (++runs === 1) throw new pawl.Snooze(0)
    return { n: n * 2, attempt: pawl.attempt().number }
  })
  work(t, { address, serve: [double], domain: 'eu' })
  const tasks = [
    { name: 'double', taskReferenceName: 'd', type: 'SIMPLE', inputParameters: { n: '${workflow.input.n}' } },
  ]
  await client.apply({ name: 'doubling', version: 1, tasks })
  assert.deepEqual(await client.run('doubling', { n: 2 }, { taskToDomain: { '*': 'eu' } }), { n: 4, attempt: 1 })
})

test('a function that awaits a short foreign promise continues', async (t) => {
  const f = pawl.fn('impure', async () => {
    void pawl.spawn(() => pawl.waitFor('never'))
    await new Promise((resolve) => setTimeout(resolve, 5))
    await pawl.sleep(1)
    return 'done'
  })
  work(t, { address, serve: [f], hooks: { keepMillis: 60_000 } })
  assert.equal(await client.run(f, undefined), 'done')
})

test('mistakes get clear errors', async (t) => {
  const f = pawl.fn('misused', async (): Promise<string> => (await f.start(undefined, { client })).id)
  assert.throws(() => pawl.sleep(1), /only be called inside a durable function/)
  assert.throws(() => f(), /elsewhere, use misused.start or misused.run/)
  assert.throws(
    () => new pawl.Worker({ address, serve: [f, pawl.fn('misused', () => '')] }),
    /misused.v1 is declared twice/,
  )
  assert.throws(() => new pawl.Worker({ address, concurrency: 0 }), /from 1 to 1000/)
  const logger = recorder()
  work(t, { address, serve: [f], logger })
  await client.start(f, undefined)
  await until(() => logger.lines.some((line) => /function stalled.*must not use a client/.test(line)))
  await client.apply({ name: 'taken', version: 1, tasks: [{ name: 'n', taskReferenceName: 'n', type: 'NOOP' }] })
  await assert.rejects(pawl.serve({ address, serve: [pawl.fn('taken', () => 1)] }), {
    code: 'conflict',
    message: /taken/,
  })
})

test('a worker retries its registration while a new cluster refuses functions', async (t) => {
  const node = http2.connect(`http://${address}`)
  let refusals = 2
  const proxy = http2.createServer().on('stream', (near, headers) => {
    near.on('error', () => {})
    if (headers[':path']?.endsWith('/Register') && refusals-- > 0) {
      near.resume().respond({ ':status': 409, 'content-type': 'application/json' })
      return void near.end('{"code":"conflict"}')
    }
    const far = node.request(headers).on('error', () => near.destroy())
    near.pipe(far).on('response', (response) => {
      near.respond(response)
      far.pipe(near)
    })
  })
  await once(proxy.listen(0, '127.0.0.1'), 'listening')
  t.after(() => (proxy.close(), node.destroy()))
  const early = pawl.fn('early', () => 1)
  const { port } = proxy.address() as AddressInfo
  await work(t, { address: `127.0.0.1:${port}`, discovery: false, serve: [early] }).ready
  assert.equal(await early.run(undefined, { client }), 1)
  assert.equal(refusals, -1)
})

test('a starting worker stops when its signal is aborted', async () => {
  const controller = new AbortController()
  const serving = pawl.serve({ address, serve: [pawl.fn('unused', () => 1)], signal: controller.signal })
  controller.abort()
  await serving
})

test("apply keeps an operator's edit", async () => {
  const logger = recorder()
  const program = new pawl.Client({ address, logger })
  const documents = (n: number) => [
    { name: 'edited', retryCount: n },
    { policy: 'edited', taskTypes: ['edited'], concurrency: n },
  ]
  const expect = async (n: number, reason = '') => {
    const histories = await Promise.all([2, 3].map((kind) => client.api.definitions.history({ kind, name: 'edited' })))
    assert.deepEqual(
      histories.map(({ revisions: [newest] }) => [JSON.parse(newest!.source), newest!.reason]),
      documents(n).map((document) => [document, reason]),
    )
  }
  await program.apply(documents(1))
  await program.apply(documents(2), { reason: 'release 2' })
  await program.apply(documents(3), { ifAbsent: true })
  await expect(2, 'release 2')
  await client.api.definitions.apply({ source: JSON.stringify(documents(4)) })
  await program.apply(documents(2))
  await expect(4)
  await program.apply(documents(5), { overwrite: true })
  await expect(5)
  assert.equal(logger.lines.length, 2)
  assert.match(logger.lines[1]!, /an operator has edited: task type edited, policy edited/)
})
