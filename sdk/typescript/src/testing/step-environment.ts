import { localAttempt } from '../attempt.js'
import type { CallbackHandle } from '../callback.js'
import { extendContext, type RequestContext } from '../context.js'
import { parse, stringify } from '../json.js'
import { decode, encode } from '../payload.js'
import { scope } from '../replay/branch.js'
import { type ProvidedResource, resourceValues } from '../resources.js'
import { StepScope } from '../step-scope.js'
import type { Attempt } from '../worker/step-run.js'

/** Options of a {@link StepEnvironment}. */
export interface StepEnvironmentOptions {
  /** The values of the resources that the step uses. The default is none. */
  resources?: readonly ProvidedResource[]
  /** The request context. The default is empty. */
  context?: RequestContext
  /** The checkpoint of an earlier attempt. The default is none. */
  checkpoint?: unknown
  /** The number of the attempt. The default is 1. */
  number?: number
  /** The value of `attempt().stepDomain`. The default is an empty string. */
  stepDomain?: string
}

/**
 * Runs a step in a unit test, without a cluster, and collects its checkpoints, chunks and log lines.
 * `callbackUrl` returns the placeholder `https://pawl.invalid/callbacks/REF.ID`.
 *
 * @example
 * ```ts
 * const env = new StepEnvironment({ resources: [db.provide(pool)], checkpoint: 2 })
 * await env.run(() => copy('orders'))
 * assert.deepEqual(env.checkpoints, [3, 4])
 * ```
 */
export class StepEnvironment {
  /** The values that the step has passed to `checkpoint`. */
  readonly checkpoints: unknown[] = []
  /** The values that the step has passed to `emit`. */
  readonly chunks: unknown[] = []
  /** The lines that the step has passed to `attempt().log`. */
  readonly logs: string[] = []
  private readonly step: StepScope

  constructor(options: StepEnvironmentOptions = {}) {
    this.step = new MemoryScope(this, options)
  }

  /** Calls `body` in this environment, and returns its result. All calls share the idempotency key and the checkpoint. */
  run<T>(body: () => T): T {
    return scope.run(this.step, body)
  }
}

class MemoryScope extends StepScope {
  readonly attempt: Required<Attempt>
  readonly logger = console
  readonly resources: ReadonlyMap<object, unknown>
  lastCheckpoint: string

  constructor(
    private readonly results: StepEnvironment,
    { resources, context, checkpoint, number = 1, stepDomain = '' }: StepEnvironmentOptions,
  ) {
    super()
    this.attempt = {
      ...localAttempt(),
      number,
      stepDomain,
      context: extendContext(context),
      log: (text) => results.logs.push(text),
    }
    this.resources = resourceValues(resources)
    this.lastCheckpoint = checkpoint === undefined ? '' : encode(checkpoint)
  }

  checkpoint(payload: string): void {
    if (!payload) return
    this.lastCheckpoint = payload
    this.results.checkpoints.push(decode(payload, {}))
  }

  callbackUrl({ ref, id }: CallbackHandle): string {
    return `https://pawl.invalid/callbacks/${ref}.${id}`
  }

  emit(chunk: unknown): void {
    this.results.chunks.push(parse(stringify(chunk)))
  }

  flush(): void {}
}
