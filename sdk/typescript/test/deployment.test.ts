// Replays the records of one version of a function with another version.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { CallKind, CallNote_Kind as Note, RecordedCall_Outcome as Outcome } from '../dist/esm/gen/function_pb.js'
import * as pawl from '../dist/esm/index.js'
import { Story } from './story.js'

/**
 * Returns a body that makes one call for each word NAME[:ARGUMENT]. The argument "$" is the latest value.
 * The prefix "&" does not wait, "!" makes the step strict, and "+" declares the compensation undo.
 */
const script = (text: string) => async () => {
  let value = ''
  for (const word of text.split(' ')) {
    const [name = '', template = ''] = word.replace(/^[&!+]+/, '').split(':')
    const argument = template.replace('$', value)
    const compensation = word.includes('+') ? pawl.remoteStep('undo') : undefined
    const step = pawl.remoteStep(name, { strict: word.includes('!'), compensation })
    if (name === 'go') await pawl.waitFor(name)
    else if (name === 'sleep') await pawl.sleep(Number(argument))
    else if (name === 'uuid' || name === 'now') value = String(pawl[name]())
    else if (name === 'since.x') pawl.since('x')
    else if (name === 'state') pawl.setState({ argument })
    else if (name === 'bug') throw new TypeError('oops')
    else if (name.startsWith('child')) await pawl.remoteFn(name)(argument)
    else if (name.startsWith('task')) await pawl.task(name)()
    else if (name.startsWith('undo')) pawl.compensate(step, argument)
    else if (word.startsWith('&')) void step(argument)
    else await step(argument)
  }
}

/** Runs a script up to its signal, and records the signal without delivering it. */
async function record(text: string): Promise<Story> {
  const story = new Story(script(text))
  await story.replay()
  for (const call of story.records) {
    if (call.kind === CallKind.SIGNAL) Object.assign(call, { outcome: Outcome.COMPLETED, entry: ++story.entries })
    else if (call.outcome === Outcome.OPEN) await story.end([call.ref, 0])
  }
  return story
}

const deployments: [name: string, before: string, after: string, dropped: string, expected: string][] = [
  [
    'removed call of the same step',
    'a:1 go',
    'go a:2',
    '',
    'stall: new call a__2, but has not used the recorded call a,',
  ],
  ['removed and dropped', 'a:1 go', 'go a:2', 'a', 'a__2'],
  ['removed before a recorded call', 'a:1 a:2 go', 'a:2 go', '', 'return'],
  ['removed and edited', 'a:1 a:2 go', 'a:3 go', '', 'stall: has not made the recorded call a__2'],
  ['edited', 'b a:1 go', 'b a:2 go c', '', 'c'],
  ['edited beside a dropped call', 'b a:1 go', 'a:2 go', 'b', 'return'],
  ['edited strict step', 'a:1 go', '!a:2 go', '', 'stall: strict step a'],
  ['edited and moved forward', 'b a:1 go', 'a:2 b go', '', 'stall: it now precedes b'],
  ['edited after a new call', 'a:1 go', '&b a:2 go', '', 'stall: follows the new call b'],
  ['edited before a new call of the same step', 'a:1 b go', 'a:2 b a:3 go', '', 'stall: recorded call a may belong'],
  [
    'inserted with its own id',
    'uuid a:1$ go',
    'uuid a:2$ uuid a:1$ go',
    '',
    'stall: has not made the recorded call go',
  ],
  ['inserted in parallel', '&a:1 go', '&a:2 &a:1 go b', '', 'a__2 b'],
  ['swapped with their ids', 'uuid a:1$ uuid b:2$ go', 'uuid b:2$ uuid a:1$ go', '', 'stall: recorded'],
  ['moved with its id', 'uuid a:$ b go', 'b uuid a:$ go', '', 'return'],
  ['value added beside another', 'uuid a go', 'uuid uuid a go', '', 'stall: new call uuid__2'],
  ['value added earlier', 'b uuid c a:$ go', 'uuid b uuid c a:$ go', '', 'stall: new call uuid__2'],
  ['value taken by an added call', 'b uuid a:$ go', 'uuid c:$ b uuid a:$ go', '', 'stall: was made after b'],
  ['value of a removed call', 'uuid a:$ go', 'go uuid b:$', '', 'stall: was made before go'],
  ['dropped value', 'uuid a:$ go', 'go uuid b:$', 'uuid', 'uuid__2 b'],
  ['first of two values removed', 'uuid uuid b a:$ go', 'uuid b a:$ go', '', 'stall: value uuid may belong'],
  ['other value added', 'uuid a:$ go', 'now uuid a:$ go b', '', 'now b'],
  ['edited timer', 'sleep:1 go', 'sleep:2 go sleep:1', '', 'sleep__2'],
  ['removed timer', 'sleep:1 go', 'go sleep:2', '', 'sleep__2'],
  ['inserted timer', 'sleep:1 go', 'sleep:2 sleep:1 go', '', 'stall: recorded call sleep'],
  ['removed state', 'state:1 go', 'go state:2', '', 'state__2 return'],
  ['edited state', 'state:1 go', 'state:2 go', '', 'return'],
  ['unknown guard', 'since.x b go', 'a go', '', 'stall: guard since.x'],
  ['dropped guard', 'since.x b go', 'b go', 'since.x', 'return'],
  ['renamed child', 'child go', 'child2 go', '', 'stall: recorded call child,'],
  ['replaced child', 'child go', 'child2 go', 'child', 'child2'],
  ['renamed task', 'task go', 'task2 go', '', 'stall: recorded call task,'],
  ['added registration', 'a:1 b undo:2 go', 'a:1 undo:1 b undo:2 go c', '', 'compensate.undo__2 c'],
  ['edited registration', 'a:100 undo:100 go', 'a:120 undo:120 go', '', 'return'],
  ['edited strict registration', 'a undo:100 go', 'a !undo:120 go', '', 'stall: strict step undo'],
  ['registration after an edited call', 'a:100 go', 'a:120 undo:120 go', '', 'stall: registers undo after the call a'],
  ['replaced registration', 'a undo go', 'a undo2 go', '', 'stall: in place of the recorded compensate.undo'],
  ['added declaration', 'a:1 go', '+a:1 go b', '', 'compensate.undo b'],
  ['added declaration and registration', 'a:1 go', '+a:1 undo:1 go b', '', 'compensate.undo b'],
  ['declaration replaces a registration', 'a:1 undo:7 go', '!+a:1 go', '', 'return'],
  ['registration replaces a declaration', '+a:1 go', 'a:1 undo:7 go b', '', 'compensate.undo/a b'],
  ['early registration replaces a declaration', '+a:1 go', 'undo:1 a:1 go', '', 'stall: could run twice'],
  ['registration for other work', '+a:1 go', '+a:1 go undo:2 b:2', '', 'compensate.undo b'],
  ['clean-up before a stall', 'a b bug', 'a c', '', 'stall: without the recorded call b'],
  ['ordinary call before a stall', 'a b bug', 'a b c', '', 'c'],
]

for (const [name, before, after, dropped, expected] of deployments) {
  test(`deployment: ${name}`, async () => {
    const story = await record(before)
    story.options = { dropped: [dropped] }
    const replay = async () =>
      (await story.replay(script(after), (step) => !/child|task/.test(step))).replace('{"result":null}', 'return')
    const report = await replay()
    if (expected.startsWith('stall: ')) {
      assert.ok(report.includes(expected.slice('stall: '.length)), report)
      assert.deepEqual([story.code.faultKind, story.last.calls, story.last.notes], ['mismatch', [], []])
    } else {
      assert.equal(report, expected)
      assert.match(await replay(), /^(return)?$/)
    }
  })
}

test('a report names changed arguments and unused effects', async () => {
  const story = await record('a:1 b c go')
  await story.replay(script('a:2 b go'))
  assert.deepEqual(story.last.notes, [
    { ref: 'a', kind: Note.CHANGED_ARGUMENTS },
    { ref: 'c', kind: Note.UNUSED },
  ])
})

test('a bug sends the registrations before it, but no effect', async () => {
  const { last } = await record('a undo &b bug')
  assert.deepEqual([last.calls.map((call) => call.ref), last.partial], [['compensate.undo'], true])
})

test('a deployment cannot change the answer to a request', async () => {
  const spend = pawl.request<number, null>('f', 'spend')
  const limited = (limit: () => number) => async () => {
    const end = pawl.waitFor('go') // The answer is then the last record.
    const request = await spend.wait()
    if (request.value > limit()) request.reject('too much')
    else request.reply(null)
    await end
  }
  const changes = [
    [10, 100, /^stall: .*no longer rejects the request spend.*since/],
    [100, 10, /^stall: .*now rejects the request spend.*since/],
  ] as const
  for (const [before, after, stall] of changes) {
    const story = new Story(limited(() => before))
    await story.replay()
    story.records[1]!.request = 'task-1'
    assert.equal(await story.end(['spend', { payload: 50 }]), 'reply.spend')
    assert.equal(await story.replay(), '')
    assert.match(await story.replay(limited(() => after)), stall)
    assert.deepEqual(story.last.calls, [])
    assert.equal(await story.replay(limited(() => (pawl.since('limit') ? after : before))), 'since.limit')
    story.options = { dropped: ['spend'] }
    assert.equal(await story.replay(() => pawl.waitFor('go')), '')
  }
})

test('reordered callbacks stall instead of swapping their answers', async () => {
  const ask = async (recipient: string) => {
    const answer = pawl.callback()
    await pawl.remoteStep('a')({ recipient, handle: answer.handle })
    return answer
  }
  const story = new Story(() => Promise.all(['boss', 'legal'].map(ask)))
  await story.replay()
  await story.end(['a', 0], ['a__2', 0])
  assert.equal(await story.replay(), '')
  assert.match(await story.replay(() => Promise.all(['legal', 'boss'].map(ask))), /^stall: .*another recipient/)
})

test('a call that loses its record after a rerun keeps its place', async () => {
  const story = new Story(script('&!a:1 &!b !a:2'))
  assert.equal(await story.replay(), 'a b a__2')
  story.records.splice(0, 2)
  assert.equal(await story.replay(), 'a__3 b')
})

test('an orphaned value is confirmed by any call but a value', async () => {
  const unchanged = script('uuid &a:$ uuid &b go')
  const story = new Story(unchanged)
  await story.replay()
  story.records.splice(1, 2)
  Object.assign(story.records[0] ?? {}, { orphaned: true })
  assert.match(await story.replay(script('uuid uuid &a:$ &b go')), /^stall: .*may belong to it/)
  assert.equal(await story.replay(unchanged), 'a uuid__2')
})
