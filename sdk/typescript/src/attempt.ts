// The calls that the code of a step can make, and the logger that steps and functions share.
import { randomUUID } from 'node:crypto'
import { Activation } from './activation.js'
import { context } from './context.js'
import { PayloadError } from './json.js'
import type { Logger } from './log.js'
import { decode, encode } from './payload.js'
import { currentBranch, scope } from './replay/branch.js'
import { currentStep, requireStep, StepScope } from './step-scope.js'
import { classicTerminal } from './terminal-errors.js'
import type { MustBeJson } from './types.js'
import { maxCheckpointBytes } from './worker/checkpoints.js'
import type { Attempt } from './worker/step-run.js'

/**
 * Describes the running step. In a plain call outside a worker, the number is 0 and the key is random.
 *
 * @throws `TypeError` inside a durable function.
 */
export function attempt(): Required<Attempt> {
  return currentStep('pawl.attempt')?.attempt ?? localAttempt()
}

/** Returns the description of an attempt that no worker runs. */
export function localAttempt(): Required<Attempt> {
  const { signal } = new AbortController()
  const ids = { executionId: '', taskId: '', step: '', ref: '', idempotencyKey: randomUUID(), compensatedKey: '' }
  const signals = { signal, cancelRequested: false, cancelSignal: signal }
  return { ...ids, ...signals, stepDomain: '', number: 0, lease: 0n, secrets: {}, context: context(), log() {} }
}

/**
 * Saves the progress of a step for its next attempt, and restarts its progress timeout. It does not wait: the worker
 * sends the newest value within a second, and before a failure or a snooze. {@link flush} waits until it is durable.
 * The event loop sends the value, so a step must not block the loop. Outside a worker, the value is discarded.
 *
 * @param value - JSON of at most 64 KiB, without secrets. If it is omitted, the call is only a heartbeat.
 * @throws {@link PayloadError} if the value is too large or is not JSON.
 * @throws {@link Terminal} if a transactional step passes a value.
 * @throws `AbortError` if the step has lost its lease.
 * @throws {@link PawlError} if the cluster has refused an earlier checkpoint, for example because it runs an older version.
 */
export function checkpoint<T>(value?: T & MustBeJson<T>): void {
  const payload = value === undefined ? '' : encode(value)
  const size = Buffer.byteLength(payload)
  if (size > maxCheckpointBytes)
    throw new PayloadError(`the checkpoint has ${size} bytes; at most ${maxCheckpointBytes} are allowed`)
  const step = currentStep('pawl.checkpoint')
  if (payload && step?.inTransaction)
    throw classicTerminal(
      'retry',
      'a transactional step cannot save a checkpoint value, because a rollback would not undo it',
    )
  step?.checkpoint(payload)
}

/**
 * Returns the newest checkpoint of this attempt or an earlier one, or undefined if there is none. A crash can lose
 * checkpoints that were not flushed, so repeating the work after a checkpoint must be safe.
 *
 * @throws `TypeError` inside a durable function.
 */
export function lastCheckpoint<T = unknown>(): T | undefined {
  const step = currentStep('pawl.lastCheckpoint')
  const payload = step?.inTransaction ? '' : step?.lastCheckpoint
  return payload ? (decode(payload, {}) as T) : undefined
}

/**
 * Appends a JSON value of at most 256 KiB to the execution's stream. The worker sends chunks every 50 ms and before the
 * step's result. The promise waits while 1 MiB is unsent.
 *
 * @throws {@link PayloadError} if the chunk is too large or is not JSON.
 * @throws `TypeError` outside a step.
 */
export async function emit(chunk: unknown): Promise<void> {
  await requireStep('pawl.emit').emit(chunk)
}

/**
 * Resolves when the step's chunks and its newest checkpoint are durable. It rejects if the step has lost its lease.
 *
 * @throws {@link PawlError} if the cluster refuses a chunk or the checkpoint.
 * @throws `TypeError` outside a step.
 */
export async function flush(): Promise<void> {
  await requireStep('pawl.flush').flush()
}

function level(name: keyof Logger): Logger['info'] {
  return (...line) => {
    const current = currentBranch()?.machine ?? scope.getStore()
    if (current instanceof Activation && !current.logs) return
    const logger = current instanceof Activation || current instanceof StepScope ? current.logger : console
    scope.run(currentBranch() ? undefined : current, () => logger[name](...line)) // A logger may start timers.
  }
}

/** Writes to the worker's logger, which is the console by default. Inside a function, it is silent during a replay. */
export const log: Logger = { debug: level('debug'), info: level('info'), warn: level('warn'), error: level('error') }
