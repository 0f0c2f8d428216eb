import assert from 'node:assert/strict'
import { Session } from 'node:inspector'
import { join } from 'node:path'
import { after, test } from 'node:test'
import { z } from 'zod'
import * as pawl from '../dist/esm/index.js'
import { testKit } from '../dist/esm/testing.js'
import { recorder, temporaryDirectory } from './support.js'

const ran: string[] = []
const fail = () => Promise.reject(new pawl.Terminal('declined'))
const score = pawl.step('score', (n: number) => (ran.push('score'), n < 0 ? fail() : { risk: n }))
const charge = pawl.step('charge', (input: { cents: number }) => (ran.push('charge'), input.cents))
const note = pawl.inlineStep<number | bigint>('note')
const steps = [score, charge, note]
const order = pawl.fn('order', async function placeOrder(n: number) {
  pawl.log.info('ordering')
  const cents = await charge({ cents: (await score(n)).risk * 100 })
  return note(() => 2n ** 63n + BigInt(cents))
})
const parent = pawl.fn('parent', () => order(1))
const saga = pawl.fn('saga', () => {
  pawl.compensate(charge, { cents: -1 })
  return score(-1)
})
const hedged = pawl.fn('hedged', () => Promise.all([score(-1), pawl.sleep('1h')]))

const Card = z.object({ pin: z.number(), id: z.string().default(() => String(Math.random())) })
const issue = pawl.step('issue', { output: Card }, ({ pin }: { pin: number; id: string }) => ({ pin }))
const secret = pawl.fn('secret', { input: Card }, async (card) => [await issue(card), await note(() => 1)])

const ask = pawl.request<number, number>('desk', 'ask')
const answer = async (factor: number) => {
  for (;;) {
    const request = await ask.wait()
    if (request.value < 0) request.reject('negative')
    else request.reply(request.value * factor)
  }
}
const desk = pawl.fn('desk', () => answer(2))
const counter = pawl.entity('Counter', { count: 0 }, { add: (state, n: number) => (state.count += n) })

const serve = pawl.declared()
const kit = await testKit(undefined, { logger: recorder() })
after(() => kit.close())

async function record<In>(target: pawl.Startable<In, unknown>, input: In): Promise<Uint8Array> {
  const run = await kit.start(target, input)
  await run.result().catch((error) => assert.ok(error instanceof pawl.ExecutionFailed, error))
  ran.length = 0
  return run.record({ children: true })
}

const replay: typeof pawl.replay = (source, options) => pawl.replay(source, { serve, logger: recorder(), ...options })
const contentOf = (bytes: Uint8Array) => JSON.parse(Buffer.from(bytes).toString())
const completed = await record(order, 1)

test('a recording replays with its logs and exact numbers, and runs no step', async () => {
  const logger = recorder()
  const outcome = await replay(completed, { logger })
  outcome.assertSame()
  assert.deepEqual(
    [outcome.status, outcome.result, logger.lines, ran],
    ['completed', 2n ** 63n + 100n, ['ordering'], []],
  )
  const tree = await record(parent, undefined)
  assert.deepEqual(await replay(tree, { execution: contentOf(tree).children[0].execution.id }), outcome)
})

test('assertSame names the first difference', async () => {
  const same = (cents = 100) =>
    score(1)
      .then(() => charge({ cents }))
      .then(() => note(() => 0))
  const changes: [RegExp, () => Promise<unknown>][] = [
    [/charge has other arguments: input.cents has 99, but the recording has 100/, () => same(99)],
    [/makes the new call score__2/, () => same().then(() => score(2))],
    [/does not make the recorded call charge/, () => score(1)],
    [/another result: output.result has 7/, () => same().then(() => 7)],
    [/status is failed, but the recorded execution is COMPLETED/, () => same().then(fail)],
    [/stalls: Error: bug\n.*recording.test.js/, () => Promise.reject(new Error('bug'))],
  ]
  for (const [message, body] of changes) {
    const outcome = await replay(completed, { serve: [...steps, pawl.fn('order', body)] })
    assert.throws(() => outcome.assertSame(), message)
  }
})

test('a changed result stops at the first effect without a record, unless that step is live', async () => {
  const results = { score: { risk: 2 } }
  assert.deepEqual((await replay(completed, { results })).newCalls, [
    { ref: 'charge__2', name: 'charge', input: { cents: 200 } },
  ])
  assert.equal((await replay(completed, { results: { charge: 5 } })).newCalls[0]?.name, 'note')
  assert.equal((await replay(completed, { results: { charge: 5, note: 6 } })).result, 6)
  assert.deepEqual(ran, [])
  assert.equal((await replay(completed, { results, live: ['charge', 'note'] })).result, 2n ** 63n + 200n)
  assert.deepEqual(ran, ['charge'])
  assert.deepEqual((await replay(completed, { live: ['score'] })).differences, [])
  assert.equal((await replay(completed, { input: -1, live: ['score'] })).status, 'failed')
})

test('a failure replays, and a supplied result replaces it offline and in a rerun', async (t) => {
  const interrupted = await record(hedged, undefined)
  assert.deepEqual((await replay(interrupted)).differences, [])
  assert.equal((await replay(interrupted, { results: { score: {} } })).status, 'waiting')
  const run = await kit.start(order, -1)
  await assert.rejects(run.result(), /declined/)
  await run.rerun({ from: 'score', result: { risk: 0 } })
  assert.equal(await run.result(), 2n ** 63n)
  const file = join(temporaryDirectory(t), 'run.json')
  await run.record({ file })
  assert.deepEqual((await replay(file)).differences, [])
})

test('requests and methods replay, as do open, canceled and terminated executions', async () => {
  for (const end of ['cancel', 'terminate'] as const) {
    const run = await kit.start(desk, undefined)
    await ask.to({ id: run.id }).run(2)
    await assert.rejects(ask.to({ id: run.id }).run(-1), /negative/)
    const open = await run.record()
    await run[end]()
    await assert.rejects(run.result(), { status: 'TERMINATED' })
    for (const source of [open, await run.record()]) assert.deepEqual((await replay(source)).differences, [])
    const changed = await replay(open, { serve: [pawl.fn('desk', () => answer(3))] })
    assert.throws(() => changed.assertSame(), /reply.ask has other arguments: input.result has 6/)
  }
  await kit.run(counter('a').add, 1)
  const method = await record(counter('a').add, 2)
  assert.deepEqual((await replay(method)).differences, [])
  assert.equal((await replay(method, { input: 5, results: { $entity: { count: 10 } } })).result, 15)
})

test('a compensation that ran under protocol 1 needs no recorded registration', async () => {
  const content = contentOf(await record(saga, undefined))
  content.calls = content.calls.filter(({ kind }: { kind: string }) => kind !== 'COMPENSATION')
  const differences = async () => (await replay(Buffer.from(JSON.stringify(content)))).differences
  assert.deepEqual(await differences(), [])
  content.calls.at(-1).input.cents = 7
  assert.deepEqual(await differences(), ['the function makes the new call compensate.charge'])
})

test('masked values are not compared, and an error names those that the code needs', async () => {
  const { definition } = await kit.client.api.definitions.get({ name: 'secret' })
  await kit.client.apply({ ...JSON.parse(definition?.source ?? ''), maskedFields: ['pin'] }, { overwrite: true })
  const masked = await record(secret, { pin: 918273645 })
  assert.doesNotMatch(Buffer.from(masked).toString(), /918273645/)
  assert.match((await replay(masked)).reason, /supply them in the options: input.pin$/)
  assert.match((await replay(masked, { input: { pin: 1 } })).reason, /options: results\['issue'\].pin$/)
  assert.deepEqual((await replay(masked, { input: { pin: 1 }, results: { issue: { pin: 2 } } })).differences, [])
})

test("the function's own result is compared if the definition changes the output", async () => {
  const { definition } = await kit.client.api.definitions.get({ name: 'parent' })
  const edited = { ...JSON.parse(definition?.source ?? ''), outputParameters: { done: true } }
  await kit.client.apply(edited, { overwrite: true })
  const recording = await record(parent, undefined)
  assert.deepEqual(contentOf(recording).execution.output, { done: true })
  assert.deepEqual((await replay(recording)).differences, [])
})

test("breakAt pauses a debugger with the function's frame on the stack", async (t) => {
  const session = new Session()
  const pauses: boolean[] = []
  session.connect()
  t.after(() => session.disconnect())
  session.on('Debugger.paused', ({ params }) =>
    pauses.push(params.callFrames.some((frame) => frame.functionName === 'placeOrder')),
  )
  session.post('Debugger.enable')
  await replay(completed, { breakAt: 'charge' })
  assert.deepEqual(pauses, [true])
})

test('invalid recordings and options are refused', async () => {
  const edited = (members: object) => Buffer.from(JSON.stringify({ ...contentOf(completed), ...members }))
  await assert.rejects(replay(edited({ formatVersion: 3 })), /formatVersion is 3.*upgrade/)
  await assert.rejects(replay(edited({ format: 'other' })), /not a recording/)
  await assert.rejects(replay(edited({ calls: [{ ref: 'a', name: 'a', kind: 'NEW' }] })), /calls\[0\].kind/)
  await assert.rejects(replay(completed.subarray(0, 100)), /read the recording: .*JSON/)
  await assert.rejects(replay(completed, { results: { scor: 1 } }), /no call scor; .*score, charge, note/)
  await assert.rejects(replay(completed, { breakAt: 'x' }), /breakAt: .*no call x/)
  await assert.rejects(replay(completed, { live: ['order'] }), /order is not a declared step/)
  await assert.rejects(replay(completed, { execution: 'x' }), /no execution x/)
  await assert.rejects(replay(completed, { serve: steps }), /version 1 of the function order is not declared/)
  const deleted = kit.execution(contentOf(completed).execution.id)
  await deleted.delete()
  await assert.rejects(deleted.record(), { code: 'not_found' })
})
