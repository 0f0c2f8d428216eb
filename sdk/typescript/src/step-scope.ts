import type { CallbackHandle } from './callback.js'
import type { Logger } from './log.js'
import { scope } from './replay/branch.js'
import type { Attempt } from './worker/step-run.js'

/** The services that the code of a step uses. A worker provides them, or a StepEnvironment in a unit test. */
export abstract class StepScope {
  /** The body of a transactional step is running. */
  inTransaction = false
  /** The body and its middleware have returned. A pooled connection can still run callbacks in this scope. */
  ended = false
  /** Called before the body calls another step or a durable agent. It throws to forbid the call. */
  onNestedCall: ((callee: string) => void) | undefined
  /** Counters that an adapter stores beside the checkpoint. The step's own code does not see them. */
  notes: object = {}
  /** If the attempt fails, a forward-only function parks the call instead of retrying it. */
  parks = false
  /** If the attempt fails, its output has these members beside the error. */
  failureFields: object | undefined
  abstract readonly attempt: Required<Attempt>
  abstract readonly logger: Logger
  abstract readonly resources: ReadonlyMap<object, unknown>
  /** The payload of the newest checkpoint, or an empty string. */
  abstract readonly lastCheckpoint: string
  /** Saves a payload. An empty string only reports progress. */
  abstract checkpoint(payload: string): void
  abstract callbackUrl(handle: CallbackHandle): Promise<string> | string
  abstract emit(chunk: unknown): Promise<void> | void
  abstract flush(): Promise<void> | void

  /** The namespace that the step's worker has selected, or undefined outside a worker. */
  get namespace(): string | undefined {
    return undefined
  }

  /** Replaces the notes for the next attempt. It never throws. */
  saveNotes(notes: object): void {
    this.notes = notes
  }
}

/** Returns the scope of the running step, or undefined in ordinary code. It throws inside a durable function. */
export function currentStep(callee: string): StepScope | undefined {
  const current = scope.getStore()
  if (!current || current instanceof StepScope) return current
  throw new TypeError(`${callee} can only be called inside a step`)
}

/** Throws if the running step forbids nested calls, which would share its idempotency key. */
export function checkNestedCall(callee: string): void {
  const current = scope.getStore()
  if (current instanceof StepScope) current.onNestedCall?.(callee)
}

/** Like currentStep, but also throws in ordinary code. */
export function requireStep(callee: string): StepScope {
  const current = currentStep(callee)
  if (current) return current
  throw new TypeError(
    `${callee} can only be called inside a step that a worker runs; in a unit test, use StepEnvironment`,
  )
}
