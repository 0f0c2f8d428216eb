// The calls that the code of a step can make, and the logger that steps and functions share.
import { randomUUID } from 'node:crypto'
import { Activation } from './activation.js'
import type { Logger } from './log.js'
import { currentBranch, scope } from './replay/branch.js'
import { type Attempt, StepRun } from './worker/step-run.js'

/** Describes the running step. In a plain call outside a worker, the number is 0 and the key is random. */
export function attempt(): Attempt {
  const current = scope.getStore()
  if (current instanceof StepRun) return current.attempt
  if (current) throw new TypeError('pawl.attempt can only be called inside a step')
  const { signal } = new AbortController()
  const ids = { executionId: '', taskId: '', step: '', ref: '', idempotencyKey: randomUUID() }
  return {
    ...ids,
    number: 0,
    lease: 0n,
    secrets: {},
    signal,
    compensatedKey: '',
    cancelRequested: false,
    cancelSignal: signal,
  }
}

/**
 * Appends a JSON value of at most 256 KiB to the execution's stream. The worker sends chunks every 50 ms and
 * before the step's result. The promise waits while 1 MiB is unsent.
 */
export async function emit(chunk: unknown): Promise<void> {
  await stepRun('pawl.emit').emitter.add(chunk)
}

/** Resolves when the chunks that the step has emitted are durable. */
export async function flush(): Promise<void> {
  await stepRun('pawl.flush').emitter.flush()
}

function stepRun(callee: string): StepRun {
  const current = scope.getStore()
  if (current instanceof StepRun) return current
  throw new TypeError(`${callee} can only be called inside a step that a worker runs`)
}

function level(name: keyof Logger): Logger['info'] {
  return (...line) => {
    const current = currentBranch()?.machine ?? scope.getStore()
    if (current instanceof Activation && current.replaying) return
    const logger = current instanceof Activation || current instanceof StepRun ? current.logger : console
    scope.run(currentBranch() ? undefined : current, () => logger[name](...line)) // A logger may start timers.
  }
}

/** Writes to the worker's logger, which is the console by default. Inside a function, it is silent during a replay. */
export const log: Logger = { debug: level('debug'), info: level('info'), warn: level('warn'), error: level('error') }
