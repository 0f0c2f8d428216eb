// Checks which failed calls a failed function lists. A retry repeats those calls.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { RecordedCall_Outcome as Outcome } from '../dist/esm/gen/function_pb.js'
import * as pawl from '../dist/esm/index.js'
import { seeded, Story } from './story.js'

type Block = () => Promise<unknown>
type Form = keyof typeof forms
/** The step a completes, and the step b fails. No statement handles an error. */
type Program = keyof typeof steps | [Form, ...Program[]]

const steps = { a: pawl.remoteStep('a'), b: pawl.remoteStep('b') }
const helpers = (blocks: Block[]) => blocks.map((block) => block())
const branches = (blocks: Block[]) => blocks.map((block) => pawl.spawn(block))

async function inOrder(promises: Promise<unknown>[]): Promise<void> {
  for (const promise of promises) await promise
}

const forms = {
  async sequence(blocks: Block[]) {
    for (const block of blocks) await block()
  },
  each: (blocks: Block[]) => pawl.each(blocks, (block) => block(), { limit: 2 }),
  allBranches: (blocks: Block[]) => Promise.all(branches(blocks)),
  allHelpers: (blocks: Block[]) => Promise.all(helpers(blocks)),
  branchesInOrder: (blocks: Block[]) => inOrder(branches(blocks)),
  helpersInOrder: (blocks: Block[]) => inOrder(helpers(blocks)),
  async settledHelpers(blocks: Block[]) {
    const promises = helpers(blocks)
    await Promise.allSettled(promises)
    await Promise.all(promises)
  },
}

async function evaluate(program: Program): Promise<void> {
  if (typeof program === 'string') return void (await steps[program](0))
  const [form, ...parts] = program
  await forms[form](parts.map((part) => () => evaluate(part)))
}

function batchDepth(program: Program): number {
  if (typeof program === 'string') return 0
  const [form, ...parts] = program
  return (form === 'sequence' ? 0 : 1) + Math.max(...parts.map(batchDepth))
}

function listedCalls({ last: { ending } }: Story): string[] {
  return ending?.case === 'fail' ? [ending.value.cause, ...ending.value.unhandled] : []
}

// These programs work with 0.6.0. If the failure listed the first payment, a retry would make it beside the second one.
test('a failure omits the failed call of a background helper that has awaited other work since', async () => {
  const [primary, backup, log, ship] = ['p', 'q', 'l', 's'].map((name) => pawl.remoteStep(name))
  assert.ok(primary && backup && log && ship)
  const helpers: Block[] = [
    async () => {
      try {
        await primary(0)
      } finally {
        await log(0)
      }
    },
    async () => {
      const payment = (async () => void (await primary(0)))()
      await log(0)
      await payment
    },
  ]
  for (const helper of helpers) {
    const story = new Story(async () => {
      let isPaid = false
      void helper().then(() => (isPaid = true))
      await steps.a(0)
      if (!isPaid) await backup(0)
      await ship(0)
    })
    await story.replay()
    await story.end(['a', 0])
    await story.end(['p', {}, Outcome.FAILED])
    await story.end(['l', 0])
    await story.end(['q', 0])
    await story.end(['s', {}, Outcome.FAILED])
    assert.deepEqual(listedCalls(story), ['s'])
  }
})

// The SDK cannot tell a nested batch that the function no longer awaits from the helpers of the previous test.
test('a failure lists all failed calls of a random batch, and most of those of nested batches', async () => {
  const random = seeded(1)
  const names = Object.keys(forms) as Form[]
  const generate = (depth: number): Program => {
    if (depth === 0 || random(5) === 0) return random(3) === 0 ? 'b' : 'a'
    const parts = Array.from({ length: 2 + random(2) }, () => generate(depth - 1))
    return [names[random(names.length)] ?? 'each', ...parts]
  }
  let incomplete = 0
  for (let run = 0; run < 1500; run++) {
    const program = generate(1 + (run % 3))
    const story = new Story(() => evaluate(program))
    const interrupted = new Set<string>()
    await story.replay()
    while (!story.last.ending) {
      const open = story.records.filter(({ outcome }) => outcome === Outcome.OPEN)
      assert.notEqual(open.length, 0)
      const results = open.splice(random(open.length), 1 + random(3)).map(({ ref, name }) => {
        const outcome = name === 'b' ? Outcome.FAILED : Outcome.COMPLETED
        const isCanceled = interrupted.has(ref) && random(2) === 0
        return [ref, {}, isCanceled ? Outcome.CANCELED : outcome] as [string, unknown, Outcome]
      })
      await story.end(...results)
      for (const ref of story.last.interrupts) interrupted.add(ref)
      for (const call of story.last.calls) if (call.interrupted) interrupted.add(call.ref)
    }
    const listed = listedCalls(story)
    const failed = story.records.filter(({ outcome }) => outcome === Outcome.FAILED).map(({ ref }) => ref)
    const expected = batchDepth(program) > 1 ? failed.filter((ref) => listed.includes(ref)) : failed
    assert.deepEqual(listed.sort(), expected.sort(), JSON.stringify(program))
    assert.equal(listed.length > 0, failed.length > 0, JSON.stringify(program))
    if (listed.length < failed.length) incomplete++
  }
  assert.ok(incomplete <= 60, `${incomplete} programs need a second retry`)
})
