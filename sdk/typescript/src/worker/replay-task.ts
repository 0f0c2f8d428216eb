// Checks an execution of another build for `pawl build drain`. docs/internals/protocol.md specifies the rules.
import { Activation } from '../activation.js'
import { messageOf } from '../errors.js'
import { silent } from '../log.js'
import { scope } from '../replay/branch.js'
import { differences } from '../replay/comparison.js'
import { blocked } from '../replay/machine.js'
import { Observer } from '../replay/observer.js'
import { storedArgumentProblem } from '../stored-arguments.js'
import { handBack, type Verdict } from '../work-stream/messages.js'
import { ClosureSearch } from './closure-search.js'
import type { Dispatcher } from './dispatcher.js'
import type { StepRun } from './step-run.js'

/** The reference name of a replay task. */
export const replayRef = '$replay'

/** Replays the execution that the task names, and returns a report with the first difference. It runs no step. */
export async function runReplayTask(dispatcher: Dispatcher, step: StepRun): Promise<Verdict> {
  try {
    return { case: 'complete', value: { output: JSON.stringify({ difference: await compare(dispatcher, step) }) } }
  } catch (error) {
    if (step.attempt.signal.aborted) return handBack
    return { case: 'fail', value: { reason: messageOf(error), terminal: true, output: '' } }
  }
}

async function compare(dispatcher: Dispatcher, step: StepRun): Promise<string> {
  const { task, target } = step
  const { executionId, mayContinue } = JSON.parse(task.input) as { executionId: string; mayContinue: boolean }
  const history = { ...(await (step.search = new ClosureSearch(dispatcher, step)).readHistory()), executionId }
  const { queues, declares, declaresStrict } = dispatcher.catalog
  // Without guards, only an observer finds the network I/O and the random values that must prevent a move.
  const observer = target.strict ? undefined : new Observer({ replays: true })
  const config = { declares, declaresStrict, now: dispatcher.now, trace: true, observer }
  const entity = target.entity && { ...target.entity, strict: true } // A warning about the state becomes a stall.
  let code: Activation
  try {
    code = new Activation({ ...target, entity }, { ...history, exactInput: true }, config, silent)
    await new Promise((idle) => scope.run(undefined, () => code.run(idle, history.known)))
  } finally {
    observer?.close()
  }
  code.unload()
  if (code.fault === blocked) throw new Error(blocked)
  const { ending } = code.outbox
  // The reason may contain masked values, so it goes only to the worker's log.
  const reason = code.fault ?? (ending?.case === 'fail' ? ending.value.reason : [...code.warnings][0])
  if (reason) dispatcher.warn(`execution ${executionId} cannot move to this build: ${reason}`)
  return differences(code, mayContinue).next().value ?? storedArgumentProblem(history.calls, queues) ?? ''
}
