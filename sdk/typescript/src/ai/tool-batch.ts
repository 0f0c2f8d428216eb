import type { Activation } from '../activation.js'
import { CallError, Canceled, findCause } from '../errors.js'
import type { Branch } from '../replay/branch.js'
import { failsFunction } from '../terminal-errors.js'
import { ErrorForModel } from './tool-results.js'

/** Stops the tool calls of one model response after the first error. The framework would run all of them. */
export class ToolBatch {
  readonly errors: unknown[] = []
  /** The tools that run as function code, each with the function that rejects its result. */
  private readonly branches = new Map<Branch, (error: unknown) => void>()

  constructor(
    private readonly activation: Activation,
    private readonly onError: () => void,
  ) {}

  /** Runs body unless a tool has failed. All failed and skipped calls throw the first error. */
  async run<T>(body: () => T | Promise<T>): Promise<T> {
    if (this.errors.length > 0) throw this.errors[0]
    try {
      return await body()
    } catch (error) {
      if (error instanceof ErrorForModel) throw error
      if (this.errors.push(error) === 1) this.stop(error)
      this.activation.batchFailures.noteBatch(this.errors)
      throw this.errors[0]
    }
  }

  /** Runs function code in a branch, so that the failure of another tool can cancel it. */
  spawn(body: () => Promise<unknown>): Promise<unknown> {
    return new Promise((resolve, reject) => {
      const origin = this.activation.branches.current() // The tools of one response depend on each other.
      const branch = this.activation.spawn(() => body().then(resolve, reject), { tool: true, origin })
      if (branch.failed) reject(branch.value)
      this.branches.set(branch, reject)
    })
  }

  private stop(error: unknown): void {
    this.onError()
    // A bug only stalls the function, so the other tools must keep their callbacks for the fixed code.
    if (
      findCause(error, Canceled) ||
      !(findCause(error, CallError) || failsFunction(error, this.activation.forwardOnly))
    )
      return
    for (const [branch, reject] of this.branches) {
      if (branch.returned) continue
      this.activation.settlement.cancelAfterEffects(branch)
      branch.catch(reject)
    }
  }
}
