// Retries batches under seeded orders of results and replays, and checks that each call keeps its UUID.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { RecordedCall_Outcome as Outcome } from '../dist/esm/gen/function_pb.js'
import * as pawl from '../dist/esm/index.js'
import { seeded, Story } from './story.js'

type Pay = (item: string) => Promise<unknown>

const seeds = 25
const a = pawl.remoteStep('a')

function each(size: number, limit: number, body: (index: number) => unknown): Promise<unknown> {
  return pawl.each(Array(size).keys(), body, { limit })
}

const shapes: Record<string, (pay: Pay) => Promise<unknown>> = {
  'parallel batches': (pay) =>
    each(2, 2, async (i) => {
      await each(4, 3, (j) => pay(`${i}.${j}`))
      await pay(`${i}`)
    }),
  'parallel batches of batches': (pay) =>
    each(2, 2, (i) => each(3, 2, (j) => each(2, 2, (k) => pay(`${i}.${j}.${k}`)))),
  'items of different depths': (pay) =>
    each(4, 3, (i) => each(2, 2, (j) => (j === 0 ? pay(`${i}`) : each(1, 1, () => pay(`${i} inner`))))),
  'items that leave a branch running': (pay) =>
    each(5, 2, async (i) => {
      await pay(`${i}`)
      void pawl.spawn(() => pay(`${i} safe`))
    }),
  'nested items that leave two branches running': (pay) =>
    each(5, 2, async (i) => {
      await each(1, 1, () => pay(`${i}`))
      void pawl.spawn(() => Promise.all([pawl.spawn(() => pay(`${i} inner safe`)), pay(`${i} safe`)]))
    }),
}

/** Reopens the failed calls as the server does, and returns their number. */
function retry({ records }: Story): number {
  const failed = records.filter(({ outcome }) => outcome === Outcome.FAILED)
  for (const record of failed) Object.assign(record, { retried: true, outcome: Outcome.OPEN, entry: 0 })
  return failed.length
}

async function retryTwice(shape: (pay: Pay) => Promise<unknown>, seed: number): Promise<number> {
  const random = seeded(seed)
  const ids = new Map<string, string>()
  const moved: string[] = []
  const pay: Pay = async (item) => {
    const id = pawl.uuid()
    if ((ids.get(item) ?? id) !== id) moved.push(item)
    ids.set(item, id)
    await a({ item, id })
  }
  // The function catches the error, so all branches finish their calls before each retry.
  const story = new Story(() => shape(pay).catch(() => {}))
  story.options = { strict: true }
  let retries = 0
  for (const fails of [true, true, false]) {
    let report = await story.replay()
    while (!story.last.ending) {
      assert.doesNotMatch(report, /stall/, `seed ${seed}`)
      if (random(2) === 0) assert.equal(await story.replay(), '', `seed ${seed}`)
      const open = story.records.filter(({ outcome }) => outcome === Outcome.OPEN)
      const ended = Array.from({ length: 1 + random(3) }).flatMap(() => open.splice(random(open.length || 1), 1))
      const outcomeOf = (input: string) =>
        fails && !input.includes('safe') && random(3) === 0 ? Outcome.FAILED : Outcome.COMPLETED
      report = await story.end(...ended.map(({ ref, output }): [string, 0, Outcome] => [ref, 0, outcomeOf(output)]))
    }
    retries += retry(story)
  }
  assert.deepEqual([moved, story.records.length], [[], 2 * ids.size], `seed ${seed}`)
  return retries
}

for (const [name, shape] of Object.entries(shapes)) {
  test(`each call keeps its UUID through two retries of ${name}`, async () => {
    let retries = 0
    for (let seed = 1; seed <= seeds; seed++) retries += await retryTwice(shape, seed)
    assert.ok(retries > seeds)
  })
}

test('the branch that the last result frees does not overtake an older item of another batch', async () => {
  const story = new Story(() => each(2, 2, (i) => each(3, 2, (j) => a({ item: [i, j], id: pawl.uuid() }))))
  story.options = { strict: true }
  await story.replay()
  await story.end(['a', 0, Outcome.FAILED], ['a__3', 0, Outcome.FAILED], ['a__2', 0], ['a__4', 0])
  retry(story)
  assert.equal(await story.replay(), 'uuid__5 a__5 uuid__6 a__6')
  assert.equal(await story.replay(), '')
})
