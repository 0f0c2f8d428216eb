// Tests of the replay core, without a server.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setImmediate } from 'node:timers/promises'
import { z } from 'zod'
import { RecordedCall_Outcome as Outcome } from '../dist/esm/gen/function_pb.js'
import * as pawl from '../dist/esm/index.js'
import { type CallRecord, Journal } from '../dist/esm/replay/journal.js'
import { Story } from './story.js'

const a = pawl.remoteStep<unknown, number>('a')
const b = pawl.remoteStep<unknown, number>('b')

test('Promise.race follows the journal, however deep the promise chains are', async () => {
  const deep = async (depth: number): Promise<number> => (depth === 0 ? b(0) : 0 + (await deep(depth - 1)))
  const story = new Story(() => Promise.race([a(0), deep(50)]))
  assert.equal(await story.replay(), 'a b')
  assert.equal(await story.end(['b', 2], ['a', 1]), '{"result":2}')
  assert.equal(await story.replay(), '{"result":2}')
})

test('an asynchronous schema does not change the order of results', async () => {
  const slow = pawl.remoteStep('b', { output: z.number().refine(() => setImmediate(true)) })
  const story = new Story(() => Promise.race([a(0), slow(0)]))
  await story.replay()
  assert.equal(await story.end(['b', 2], ['a', 1]), '{"result":2}')
})

test('calls are matched by their arguments', async () => {
  const story = new Story(() => Promise.all([a(1), a(2)]))
  await story.replay()
  await story.end(['a', 10], ['a__2', 20])
  assert.equal(await story.replay(() => Promise.all([a(2), a(1)])), '{"result":[20,10]}')
  assert.match(await story.replay(() => a(0).then(() => a(1))), /stall: .* guard the added call with pawl.since/)
  assert.match(await story.replay(() => Promise.all([a(0), a(1)])), /stall: .* has not used the recorded call a__2/)
  assert.match(
    await story.replay(
      () => b(1),
      (step) => step === 'b',
    ),
    /stall: .*was: \['a'\]/,
  )
})

test('race drops the calls of a loser and runs its finally block', async () => {
  const loser = async () => {
    try {
      await pawl.waitFor('s')
    } finally {
      await b(0)
    }
  }
  const story = new Story(() => pawl.race(() => a(0), loser))
  assert.equal(await story.replay(), 'a s')
  assert.equal(await story.end(['a', 1]), 'b -s')
  assert.equal(await story.replay(), '')
  assert.equal(await story.end(['b', 2]), '{"result":1}')
})

test('a loser that awaits an ordinary promise neither delays the race nor makes later calls', async () => {
  const story = new Story(async () => {
    const shared = (async () => a(0))()
    await pawl.race(
      () => pawl.sleep(1),
      () => shared.then(b),
    )
    return [await shared, await a(1)]
  })
  assert.equal(await story.replay(), 'a sleep')
  assert.equal(await story.end(['sleep', {}]), '')
  assert.equal(await story.end(['a', 1]), 'a__2')
})

test('the drop of an interrupted call is reported, so that the cancellation is not lost', async () => {
  const story = new Story(() =>
    pawl
      .race(
        () => a(0),
        () => pawl.sleep(1),
      )
      .then(b),
  )
  await story.replay()
  assert.equal(await story.end(['a', 1], ['sleep', {}, Outcome.CANCELED]), 'b -sleep')
})

test('an unread signal returns to the inbox before the next wait', async () => {
  const story = new Story(async () => {
    const unread = pawl.waitFor('s')
    await a(0)
    unread.cancel()
    return pawl.waitFor('s')
  })
  await story.replay()
  assert.equal(await story.end(['s', 1], ['a', 0]), '-s')
  assert.equal(await story.run(), 's__2')
})

test('an async helper may fail long before it is awaited', async () => {
  const story = new Story(async () => {
    const late = (async () => void (await a(0)))()
    void (async () => assert.fail('never awaited'))()
    await b(0)
    return late.catch((error: pawl.StepFailed) => [error.type, error.message, error.data])
  })
  await story.replay()
  await story.end(['a', { error: { type: 'Declined', message: 'no', data: 2n ** 60n } }, Outcome.FAILED])
  await setImmediate() // node:test fails the test here after an unhandled rejection.
  assert.equal(await story.end(['b', 0]), '{"result":["Declined","no",1152921504606846976]}')
})

test('a failure in Promise.all waits for the other step, which is then compensated', async () => {
  const book = async () => {
    pawl.compensate(pawl.remoteStep('undo'), await b(0))
    await b(1)
  }
  const story = new Story(() => Promise.all([a(0), book()]))
  await story.replay()
  assert.equal(await story.end(['a', {}, Outcome.FAILED]), '!b')
  assert.equal(await story.end(['b', 7]), 'compensate.undo fail')
  assert.equal(await story.replay(), 'fail')
})

test('a bug stalls without compensation, and a wrapped call error does not', async () => {
  const throwing = (wrap: (cause: unknown) => Error) => async () => {
    pawl.compensate(b, 0)
    await a(0).catch((cause) => Promise.reject(wrap(cause)))
  }
  const story = new Story(throwing(() => new TypeError('oops')))
  await story.replay()
  assert.match(await story.end(['a', {}, Outcome.FAILED]), /^stall: TypeError: oops$/)
  assert.match(String((story.code.faultError as Error).stack), /replay.test.js/)
  assert.equal(await story.replay(throwing((cause) => new Error('checkout', { cause }))), 'fail')
  assert.match(await story.replay(() => a(new Set())), /stall: arguments of a: a value of type Set/)
})

test('a function that awaits a foreign promise for ten seconds stalls', async (t) => {
  t.mock.timers.enable({ apis: ['setTimeout'] })
  const report = new Story(() => new Promise(() => {})).replay()
  await setImmediate()
  t.mock.timers.tick(10_000)
  assert.match(await report, /stall: the function blocked for 10s.*p-limit/)
})

test('the log is silent during a replay', async () => {
  const story = new Story(async () => {
    for (const i of [1, 2]) pawl.log.info(`result ${await a(i)}`)
    await b(0)
  })
  await story.replay()
  await story.end(['a', 1])
  await story.replay()
  await story.end(['a__2', 2])
  await story.replay()
  assert.deepEqual(story.logger.lines, ['result 1', 'result 2'])
})

test('a report has at most 256 calls, and the ending comes last', async () => {
  const story = new Story(async () => void Array.from({ length: 300 }, pawl.uuid))
  await story.replay()
  assert.deepEqual([story.last.calls.length, story.last.ending], [256, undefined])
  assert.match(await story.run(), /^uuid__257 .* uuid__300 {"result":null}$/)
})

test('the journal delivers by entry, and stops at a gap', () => {
  const journal = new Journal(0)
  for (let i = 0; i < 100; i++) journal.push({ entry: ((i * 37) % 100) + 1 } as CallRecord)
  for (const entry of [3, 1, 2, 5]) journal.arrive(entry)
  assert.equal(journal.known, 3)
  for (let entry = 1; entry <= 90; entry++) assert.equal(journal.next(90)?.entry, entry)
  assert.equal(journal.next(90), undefined)
})

test('a replay of 10,000 steps', async (t) => {
  const text = 'x'.repeat(256)
  const story = new Story(() => Promise.all(Array.from({ length: 10_000 }, (_, i) => a({ i, text }))))
  await story.replay()
  while (story.code.outbox.pending) await story.run()
  for (const record of story.records) Object.assign(record, { outcome: Outcome.COMPLETED, entry: ++story.entries })
  const before = process.cpuUsage()
  const report = await story.replay(async () => {
    for (let i = 0; i < 10_000; i++) await a({ i, text })
    return 1
  })
  t.diagnostic(`${process.cpuUsage(before).user / 1000} ms of CPU time`)
  assert.equal(report, '{"result":1}')
})

test('a new effect stalls if it skips a recorded callback, but ordinary code may skip a signal', async () => {
  const story = new Story(() => Promise.all([pawl.callback(), pawl.waitFor('approve')]))
  await story.replay()
  assert.match(await story.replay(() => a(0)), /stall: .*without the recorded callback callback/)
  story.options = { dropped: ['callback'] }
  assert.equal(await story.replay(), 'a')
})
