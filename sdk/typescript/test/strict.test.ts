// Tests of step keys, strict functions and rules, without a server.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { RecordedCall_Outcome as Outcome } from '../dist/esm/gen/function_pb.js'
import * as pawl from '../dist/esm/index.js'
import { Story } from './story.js'

const a = pawl.remoteStep('a')
const b = pawl.remoteStep('b')
const s = pawl.remoteStep('s', { strict: true })
const k = pawl.remoteFn('k')
const strictStory = (body: () => Promise<unknown>) => Object.assign(new Story(body), { options: { strict: true } })

test('a key selects its record, and a changed key or input stalls', async () => {
  const calls =
    (...keys: string[]) =>
    () =>
      Promise.all(keys.map((key) => a.options({ key })(0)))
  const story = new Story(calls('x', 'y'))
  await story.replay()
  await story.end(['a', 1], ['a__2', 2])
  assert.equal(await story.replay(calls('y', 'x')), '{"result":[2,1]}')
  assert.match(await story.replay(calls('x', 'z')), /stall: .*has not used the recorded call a__2/)
  assert.match(await story.replay(() => a.options({ key: 'x' })(1)), /stall: .*key of the call a, but with other/)
  assert.match(
    await new Story(() => Promise.all([1, 2].map((i) => a.options({ key: 'x' })(i)))).replay(),
    /stall: .*key of/,
  )
})

test('a strict function stalls on an equal call after a lost race, until it gets a key', async () => {
  const races: ((call: () => Promise<unknown>) => Promise<unknown>)[] = [
    (call) => pawl.race(call, () => pawl.sleep(1)),
    (call) => Promise.race([call(), pawl.sleep(1)]),
    (call) => Promise.race([call().then(String), pawl.sleep(1)]),
    (call) => Promise.race([pawl.spawn(call), pawl.sleep(1)]),
  ]
  for (const race of races) {
    const body = (key?: string) => async () => {
      await race(() => a.options({ key })(0))
      await b(0)
      await a.options({ key })(0)
    }
    const story = strictStory(body())
    await story.replay()
    if ((await story.end(['sleep', {}])) === 'b') await story.end(['a', 1]) // A native race does not drop its loser.
    assert.match(await story.end(['b', 0]), /stall: .*outcome of a is unknown; use a.options\({ key }\)/)
    assert.match(await story.replay(), /stall: .*outcome of a is unknown/)
    assert.equal(await story.replay(body('k')), 'a__2')
    assert.equal(story.last.calls[0]?.repeats, 'a')
    assert.equal(await story.replay(), '')
    assert.equal(await story.end(['a__2', 1]), '{"result":null}')
  }
})

test('a strict function repeats a failed step only if its outcome is known', async () => {
  for (const unknownOutcome of [false, true]) {
    const story = strictStory(() => a(0).catch(() => a(0)))
    await story.replay()
    for (const record of story.records) record.unknownOutcome = unknownOutcome
    const expected = unknownOutcome ? /stall: .*outcome of a is unknown/ : /^a__2$/
    assert.match(await story.end(['a', {}, Outcome.FAILED]), expected)
    assert.match(await story.replay(), unknownOutcome ? expected : /^$/)
  }
})

test('a strict function may repeat a call that has won its race, or that belongs to another item', async () => {
  const winner = strictStory(() =>
    Promise.race([a(0).then(String), pawl.sleep(1).then(String)])
      .then(() => a(0))
      .then(() => a(0)),
  )
  await winner.replay()
  assert.equal(await winner.end(['a', 1]), 'a__2')
  assert.equal(await winner.end(['a__2', 1]), 'a__3')
  const items = strictStory(() =>
    pawl.each(
      [1, 2],
      () =>
        pawl.race(
          () => a(0),
          () => pawl.sleep(1),
        ),
      { limit: 1 },
    ),
  )
  await items.replay()
  assert.equal(await items.end(['sleep', {}]), 'a__2 sleep__2 -a')
})

test('an edit cannot skip a strict call, but can reorder it', async () => {
  for (const story of [new Story(() => s(0).then(() => b(0))), strictStory(() => a(0).then(() => b(0)))]) {
    const name = await story.replay()
    await story.end([name, 0])
    await story.end(['b', 0])
    assert.equal(await story.replay(() => b(0).then(() => (name === 's' ? s : a)(0))), '{"result":0}')
    assert.match(await story.replay(() => pawl.remoteStep('c')(0)), /stall: .*recorded strict call/)
    assert.match(await story.replay(() => b(0).then(k)), /stall: .*recorded strict call/)
    story.options = { ...story.options, dropped: [name] }
    assert.equal(await story.replay(), 'k')
  }
})

test('a strict record in a waiting branch does not block another branch', async () => {
  const story = strictStory(() => Promise.all([pawl.spawn(() => a(0)), pawl.waitFor('go')]))
  await story.replay()
  assert.equal(
    await story.replay(() => Promise.all([pawl.spawn(() => pawl.sleep(1).then(() => a(0))), b(0)])),
    'b sleep',
  )
})

test('new code cannot fail at a point that the execution has passed', async () => {
  const story = new Story(() => a(0).then(b))
  await story.replay()
  await story.end(['a', 0])
  const rejecting = () => a(0).then(() => Promise.reject(new pawl.Terminal('too low')))
  assert.match(await story.replay(rejecting), /stall: .*fails before the recorded call b.*cancel --force.*too low/)
})

test('the options strict and rules decide about a return with an open child', async () => {
  const body = async () => {
    void k(0)
    return a(0)
  }
  const cases = [
    [{}, /^$/],
    [{ rules: '0.3' }, /result/],
    [{ strict: true }, /stall: .*child k is open.*k.detach/],
  ] as const
  for (const [options, report] of cases) {
    const story = Object.assign(new Story(body), { options })
    await story.replay()
    assert.match(await story.end(['a', 0]), report)
    assert.equal(Boolean(story.code.rulesWarning), Object.keys(options).length === 0)
    await story.end(['k', 0])
    assert.match(await story.replay(), 'strict' in options ? report : /result/)
  }
})

test('a refused join stalls until the call changes', async () => {
  const story = strictStory(() => k.options({ key: 'x' })(0).catch(b))
  await story.replay()
  for (const record of story.records) record.refused = true
  assert.match(await story.end(['k', {}, Outcome.FAILED]), /stall: .*another input/)
  assert.match(await story.replay(), /stall: .*another input/)
  assert.equal(await story.replay(() => k.options({ key: 'x', ifExists: 'fail-if-running' })(0)), 'k__2')
})

test('invalid options name the allowed values', () => {
  assert.throws(() => pawl.fn('f', { rules: '0.2' as '0.3' }, () => 0), /rules is '0.2', but must be '0.3' or '0.4'/)
  assert.throws(() => pawl.fn('f', { strict: true, team: 'x' } as object, () => 0), /team is not a valid option/)
  assert.throws(() => k.options({ ifExists: 'fail' }), /ifExists needs a key/)
  assert.throws(() => a.options({ key: '' }), /non-empty string/)
  assert.throws(() => pawl.compensate(a.options({ key: 'x' }), 0), /cannot have the options key/)
})

test('a strict function continues only after reading a message that a loser has consumed', async () => {
  for (const open of [() => pawl.waitFor('m').then(String), () => pawl.spawn(() => pawl.waitFor('m'))]) {
    const body = (reads: boolean) => async () => {
      const loser = open()
      await Promise.race([loser, pawl.sleep(1)])
      await b(0)
      pawl.continueWith(reads ? await loser : 0)
    }
    const story = strictStory(body(false))
    await story.replay()
    await story.end(['sleep', {}])
    assert.match(await story.end(['m', 1], ['b', 0]), /stall: .*consumed the message m;/)
    await story.replay(body(true))
    assert.equal(story.last.ending?.case, 'continue')
  }
})

test('a strict function waits again only after reading a message that a losing branch has consumed', async () => {
  const body = (reads: boolean) => async () => {
    const loser = pawl.spawn(() => pawl.waitFor('m'))
    await Promise.race([loser, pawl.sleep(1)])
    await b(0)
    if (reads) await loser
    await pawl.waitFor('m')
  }
  const story = strictStory(body(false))
  await story.replay()
  await story.end(['sleep', {}])
  assert.match(await story.end(['m', 1], ['b', 0]), /stall: .*has consumed m;/)
  assert.match(await story.replay(body(true)), /m__2/)
})

test('a wait beside an unrelated race does not depend on the timer that lost it', async () => {
  const racer = async () => {
    await Promise.race([b(0).then(String), pawl.sleep('1h').then(String)])
    return await pawl.waitFor('m')
  }
  const story = strictStory(() => Promise.all([pawl.waitFor('m').then(String), racer()]))
  await story.replay()
  await story.end(['b', 0])
  await story.run() // The new wait follows the drop in a separate report.
  assert.match(await story.end(['m__2', 1]), /m__again/)
  await story.end(['m__again', 2])
  assert.equal(story.last.ending?.case, 'return')
})
