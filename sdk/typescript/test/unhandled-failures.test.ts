// Checks that a failed function lists every failed call, so that one retry repeats them all.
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

test('a failure lists all failed calls of random nested batches, in any order of results', async () => {
  const random = seeded(1)
  const names = Object.keys(forms) as Form[]
  const generate = (depth: number): Program => {
    if (depth === 0 || random(5) === 0) return random(3) === 0 ? 'b' : 'a'
    const parts = Array.from({ length: 2 + random(2) }, () => generate(depth - 1))
    return [names[random(names.length)] ?? 'each', ...parts]
  }
  for (let run = 0; run < 1000; run++) {
    const program = generate(3)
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
    const { ending } = story.last
    const listed = ending.case === 'fail' ? [ending.value.cause, ...ending.value.unhandled] : []
    const failed = story.records.filter(({ outcome }) => outcome === Outcome.FAILED).map(({ ref }) => ref)
    assert.deepEqual(listed.sort(), failed.sort(), JSON.stringify(program))
  }
})
