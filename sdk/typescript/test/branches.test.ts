// Tests of branch paths, and of the replay after a retry, without a server.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { CallNote_Kind as Note, RecordedCall_Outcome as Outcome } from '../dist/esm/gen/function_pb.js'
import * as pawl from '../dist/esm/index.js'
import { pathKey } from '../dist/esm/replay/branch-path.js'
import type { CallRecord } from '../dist/esm/replay/journal.js'
import { Story } from './story.js'

const a = pawl.remoteStep('a')
const b = pawl.remoteStep('b')
const c = pawl.remoteStep('c')
const retried = { retried: true, outcome: Outcome.OPEN, entry: 0 }
const failed = (ref: string): [string, unknown, Outcome] => [ref, {}, Outcome.FAILED]
const range = (length: number) => Array.from({ length }, (_, i) => i)

/** Describes the branch of each call in the last report. */
function labels({ last }: Story): string[] {
  return last.calls.map(({ ref, branch, joined, seenFailure }) =>
    [ref, pathKey(branch), joined && 'joined', seenFailure && `failure ${seenFailure}`].filter(Boolean).join(' '),
  )
}

function update({ records }: Story, refs: string[], fields: Partial<CallRecord>): void {
  for (const record of records) if (refs.includes(record.ref)) Object.assign(record, fields)
}

function failedCalls({ last: { ending } }: Story): string[] {
  assert.ok(ending?.case === 'fail')
  return [ending.value.cause, ...ending.value.unhandled]
}

test('a call records its item, and does not inherit the failure of the previous item', async () => {
  const story = new Story(() => pawl.each([1, 2], (i) => a(i).catch(() => pawl.spawn(() => b(i))), { limit: 1 }))
  await story.replay()
  assert.deepEqual(labels(story), ['a 1.1'])
  await story.end(failed('a'))
  assert.deepEqual(labels(story), ['b 1.1/1.0 failure 1'])
  await story.end(['b', 0])
  assert.deepEqual(labels(story), ['a__2 1.2'])
  assert.deepEqual(story.last.calls[0]?.branch, [{ id: 1, item: 2, items: 2, openedAfter: 0, startedAfter: 2 }])
})

test('a branch is joined after it receives the outcome of another branch, also indirectly', async () => {
  const story = new Story(async () => {
    const future = a(0)
    const promise = future.then(String)
    const sources = [() => future, () => promise, () => pawl.spawn(() => promise), () => pawl.spawn(() => c(0))]
    await pawl.each(sources, async (source) => b(await source()))
  })
  await story.replay()
  await story.end(['a', 0], ['c', 0])
  const paths = labels(story).map((label) => label.replace(/\S+ /, ''))
  assert.deepEqual(paths.sort(), ['1.1 joined', '1.2 joined', '1.3 joined', '1.4'])
})

test('the clean-up of a canceled branch is joined', async () => {
  const story = new Story(() =>
    pawl.race(
      () => a(0),
      () => b(0).finally(() => c(0)),
    ),
  )
  await story.replay()
  await story.end(['a', 0])
  assert.deepEqual(labels(story), ['c 2.0 joined'])
})

test('Promise.all is a batch only if its members are calls', async () => {
  const story = new Story(() => Promise.all([a(1), a(2)]).then((list) => Promise.all(list.map(async (i) => b(i)))))
  await story.replay()
  assert.deepEqual(labels(story), ['a 1.1', 'a__2 1.2'])
  await story.end(['a', 1], ['a__2', 2])
  assert.deepEqual(labels(story), ['b', 'b__2'])
})

async function inOrder(members: Promise<unknown>[]): Promise<void> {
  for (const member of members) await member
}

test('a failure lists the other unhandled failures, and no handled one', async () => {
  const starts = [a, async (i: number) => void (await a(i)), (i: number) => pawl.spawn(() => a(i))]
  for (const join of [inOrder, (members: Promise<unknown>[]) => Promise.all(members)]) {
    for (const start of starts) {
      const story = new Story(() => join([start(1), start(2), start(3), b(0).catch(() => 0), b(1).catch(() => c(0))]))
      await story.replay()
      await story.end(failed('b'), failed('b__2'))
      await story.end(['c', 0], failed('a__2'), failed('a'), failed('a__3'))
      assert.deepEqual(failedCalls(story).sort(), ['a', 'a__2', 'a__3'])
    }
  }
})

test('a failure lists the failures of a batch that no code has awaited', async () => {
  const batch = () => pawl.each([1, 2], (i) => a(i))
  const inHelper = async () => void (await batch())
  for (const start of [batch, inHelper, () => pawl.spawn(batch)]) {
    const story = new Story(() => inOrder([b(0), start(), batch().catch(() => 0)]))
    await story.replay()
    const itemsOf = (prefix: string) =>
      story.records.filter(({ branch }) => pathKey(branch).startsWith(prefix)).map(({ ref }) => ref)
    const [unhandled, handled] = [itemsOf('1.'), itemsOf('2.')]
    for (const [first = '', second = ''] of [unhandled, handled]) {
      await story.end(failed(first))
      await story.end([second, 0]) // The batch throws its error after this success.
    }
    await story.end(failed('b'))
    assert.deepEqual(failedCalls(story), ['b', unhandled[0]])
  }
})

test('a failure lists the cause of an error that a helper has received from a branch', async () => {
  const wrap = (cause: unknown) => Promise.reject(new pawl.Terminal('wrapped', { cause }))
  const helper = async () => void (await pawl.spawn(() => a(0).catch(wrap)))
  const story = new Story(() => inOrder([b(0), helper()]))
  await story.replay()
  await story.end(failed('a'))
  await story.end(failed('b'))
  assert.deepEqual(failedCalls(story), ['b', 'a'])
})

test('nested batches keep their UUIDs through two retries, in any order of results', async () => {
  for (const stride of [1, 3, 7, 11]) {
    const item = async (id: number) => {
      if (id % 11 === 7) return // An item without calls
      try {
        await a({ id, nonce: pawl.uuid() })
        await b({ id, nonce: pawl.uuid() })
      } catch {
        await c({ id, nonce: pawl.uuid() })
      }
    }
    const group = (i: number) => pawl.each(range(6), (j) => item(6 * i + j), { limit: 2 })
    const story = new Story(() => pawl.each(range(5), group, { limit: 2 }))
    const idOf = ({ output }: CallRecord) => (JSON.parse(output) as { id: number }).id
    for (const fails of [(id: number) => id % 2 === 0, (id: number) => id % 6 === 0, () => false]) {
      assert.equal((await story.replay()).includes('stall'), false)
      while (!story.last.ending) {
        const open = story.records.filter(({ outcome }) => outcome === Outcome.OPEN)
        const record = open[(stride * story.entries) % open.length] as CallRecord
        const outcome = record.name === 'a' && fails(idOf(record)) ? Outcome.FAILED : Outcome.COMPLETED
        assert.doesNotMatch(await story.end([record.ref, { id: idOf(record) }, outcome]), /stall/)
        if (story.entries % 9 === 0 && !story.last.ending) assert.equal(await story.replay(), '')
      }
      for (const failure of story.records.filter(({ outcome }) => outcome === Outcome.FAILED)) {
        Object.assign(failure, retried)
        for (const later of story.records.slice(failure.id))
          later.afterFailure ||= pathKey(later.branch) === pathKey(failure.branch)
      }
    }
    for (const step of ['a', 'b']) {
      const ids = story.records.filter(({ name }) => name === step).map(idOf)
      assert.deepEqual(
        ids.sort((x, y) => x - y),
        range(30).filter((id) => id % 11 !== 7),
      )
    }
  }
})

test('an unused call after a retried failure may be the same work as a new call, unless it is a handler', async () => {
  const notify = (options: pawl.StepCallOptions) => () =>
    a(0).then(
      () => b.options(options)('done'),
      () => b('alert'),
    )
  for (const [handler, key, report] of [
    [false, undefined, /^b__2\?b$/],
    [true, undefined, /^b__2$/],
    [false, 'done', /^b__2\?b$/],
  ] as const) {
    const story = new Story(notify({}))
    await story.replay()
    await story.end(failed('a'))
    await story.end(['b', 0])
    update(story, ['a'], retried)
    update(story, ['b'], { afterFailure: true, handler })
    assert.equal(await story.replay(notify({ key })), '')
    assert.match(await story.end(['a', 0]), report)
  }
})

test('a UUID that moves between async helpers is reported, even if the server assumes a handler', async () => {
  const batch = () => Promise.all([1, 2].map((i) => a(i).then(() => b([i, pawl.uuid()])))).catch(() => c(pawl.uuid()))
  const story = new Story(batch)
  await story.replay()
  await story.end(failed('a'), ['a__2', 0])
  await story.end(['b', 0], ['c', 0])
  update(story, ['a'], retried)
  update(story, ['uuid', 'uuid__2', 'b', 'c'], { afterFailure: true, handler: true })
  assert.equal(await story.replay(), 'b__2?b')
  assert.ok(story.last.calls[0]?.movedValue)
})

test('an operator decides whether a call repeats a record', async () => {
  const calls = (items: string) => async () => {
    await a(0)
    for (const item of items.split(' ')) await b(item)
  }
  const story = new Story(calls('y1 z2'))
  story.options = { strict: true }
  await story.replay()
  for (const ref of ['a', 'b', 'b__2']) await story.end([ref, 0])
  update(story, ['a'], retried)
  update(story, ['b', 'b__2'], { afterFailure: true })
  assert.equal(await story.replay(calls('y2 z3')), '')
  assert.equal(await story.end(['a', 0]), 'b__3?b')
  update(story, ['b__3'], { sameAs: 'b' })
  assert.equal(await story.end(['b__3', 0]), 'b__4?b__2')
  update(story, ['b__4'], { undecided: true })
  assert.equal(await story.replay(calls('y2 z2 end')), 'b__5')
})

test('only a verified run releases a held call', async () => {
  const story = new Story(() => a(1))
  story.options = { strict: true }
  await story.replay()
  update(story, ['a'], { held: true })
  for (const body of [() => a(2), () => Promise.all([a(1), Promise.reject(new TypeError('a bug'))])]) {
    assert.match(await story.replay(body), /^stall: /)
    assert.deepEqual(story.last.notes, [])
  }
  await story.replay(() => a(1))
  assert.deepEqual(story.last.notes, [{ ref: 'a', kind: Note.REACHED }])
})

test('a strict function does not release a held call after it has skipped an effect', async () => {
  const story = new Story(() => a(0).then(() => b(0)))
  story.options = { strict: true }
  await story.replay()
  await story.end(['a', 0])
  update(story, ['b'], { held: true })
  assert.match(await story.replay(() => b(0)), /^stall: .*has not used the earlier call a/)
  assert.deepEqual(story.last.notes, [])
})

test('the retried winner of a race runs without the loser', async () => {
  const story = new Story(() =>
    pawl.race(
      () => a(0),
      () => b(0),
    ),
  )
  await story.replay()
  await story.end(failed('a'))
  update(story, ['a'], retried)
  assert.equal(await story.replay(), '')
  assert.equal(await story.end(['a', 1]), '{"result":1}')
})

test('a call whose key has shifted may repeat the equal record', async () => {
  const story = new Story(async () => [
    await a(0),
    await b.options({ key: '1' })('y'),
    await b.options({ key: '2' })('z'),
  ])
  await story.replay()
  for (const ref of ['a', 'b', 'b__2']) await story.end([ref, 0])
  update(story, ['b', 'b__2'], { afterFailure: true })
  assert.equal(await story.replay(async () => [await a(0), await b.options({ key: '2' })('y')]), 'b__3?b')
})

test('a return reports the completed loser of a native race that the code has repeated', async () => {
  const pay = async () => [await a(0)]
  const story = new Story(() => Promise.race([pay(), pawl.sleep(1)]).then(pay))
  await story.replay()
  await story.end(['sleep', {}])
  assert.equal(await story.end(['a', 1], ['a__2', 2]), '-a {"result":[2]}')
})

test('a loaded run does not reuse the UUID of a removed call', async () => {
  const story = new Story(() => a(pawl.uuid()))
  await story.replay()
  await story.end(['a', 0])
  assert.equal(await story.replay(() => b(0).then(() => c(pawl.uuid()))), 'b')
  assert.match(await story.end(['b', 0]), /^stall: .*was made before b/)
})

test('an orphaned UUID stays with its item, and needs no decision', async () => {
  const batch = (pays: boolean) => () =>
    pawl.each(['x', 'y'], async (name) => {
      const payment = pawl.uuid()
      if (pays) await b.options({ key: `pay ${name}` })([payment])
      await b.options({ key: `close ${name}` })(payment)
    })
  const story = new Story(batch(false))
  await story.replay()
  update(story, ['uuid', 'uuid__2'], { orphaned: true })
  update(story, ['b', 'b__2'], { afterFailure: true })
  assert.equal(await story.replay(batch(true)), 'b__3 b__4')
  await story.end(['b__3', 0], ['b__4', 0])
  assert.equal(await story.replay(batch(true)), '')
})
