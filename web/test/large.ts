// Executions that are too large to be drawn whole.
import { expect, flow, type Pawl, step } from './rig'

/** 2,000 steps in a row, of which the last waits. */
export async function startLong(pawl: Pawl) {
  await pawl.apply(
    flow(
      'long',
      Array.from({ length: 2000 }, (_, i) => step(`s${i}`, { type: i < 1999 ? 'NOOP' : 'WAIT' })),
    ),
  )
  const id = await pawl.start('long')
  await expect.poll(async () => (await pawl.execution(id)).taskCount).toBe(2000)
  return id
}

/** A fork of 100,000, of which one is done. */
export async function startWide(pawl: Pawl) {
  await pawl.apply(
    flow('wide', [
      step('fan', {
        type: 'FORK_JOIN_DYNAMIC',
        inputParameters: { forkTaskName: 'piece', forkTaskInputs: '${workflow.input.pieces}' },
      }),
      step('gather', { type: 'JOIN' }),
    ]),
  )
  const id = await pawl.start('wide', { pieces: Array(100_000).fill(0) })
  await expect.poll(async () => (await pawl.execution(id)).taskCount, { timeout: 120_000 }).toBe(100_002)
  await pawl.work('piece')
  return id
}
