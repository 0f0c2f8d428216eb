// Parks a call of a forward-only function after repeated failures that the provider has probably billed. Without this
// limit, the call would be retried for a day. The counts are stored beside the step's own checkpoint.
import { Failure } from '../errors.js'
import { requireStep, type StepScope } from '../step-scope.js'
import { addUsage, delegatedUsageOf, onDelegatedUsage, type Usage } from './usage.js'

const maxBilledRetries = 5
const connectionCodes = /^(ENOTFOUND|EAI_AGAIN|ECONNREFUSED|E(HOST|NET)UNREACH|UND_ERR_CONNECT_TIMEOUT)$|CERT|^ERR_SSL/

interface Notes {
  /** The number of model attempts that do not count. All others do, because an attempt can end without a report. */
  excused?: number
  /** The number of tool attempts that have used tokens since the call was last parked. */
  billed?: number
  /** The tokens of all attempts of a tool. */
  usage?: Usage
}

/** Runs one attempt of a model call. isBilled classifies its failure. */
export async function limitModelAttempts<T>(body: () => Promise<T>, isBilled: (error: unknown) => boolean): Promise<T> {
  const step = requireStep('a model call')
  const { number } = step.attempt
  // A snooze or a Retry-After policy repeats the number of an attempt.
  const excused = Math.min((step.notes as Notes).excused ?? 0, number - 1)
  if (number - 1 - excused > maxBilledRetries) throw park(step, { excused: number }, tooManyAttempts())
  try {
    return await body()
  } catch (error) {
    if (!isBilled(error)) step.saveNotes({ excused: excused + 1 })
    else if (number - excused > maxBilledRetries) throw park(step, { excused: number }, error)
    throw error
  }
}

/** Runs one attempt of a tool. The tokens of its plain sub-agents are carried to later attempts, and into a failure. */
export async function meterToolAttempt<T>(limited: boolean, body: (usage: () => Usage | undefined) => Promise<T>) {
  const step = requireStep('a tool')
  const { billed = 0, usage: earlier } = step.notes as Notes
  const usage = () => (delegatedUsageOf(step) ? addUsage(earlier, delegatedUsageOf(step)) : earlier)
  onDelegatedUsage(step, () => step.saveNotes({ billed: billed + 1, usage: usage() }))
  try {
    if (limited && billed > maxBilledRetries) throw tooManyAttempts()
    return await body(usage)
  } catch (error) {
    if (usage()) step.failureFields = { delegatedUsage: usage() }
    const exceeded = limited && ((step.notes as Notes).billed ?? 0) > maxBilledRetries
    throw exceeded ? park(step, { usage: usage() }, error) : error
  }
}

/** Reports whether a request has failed before it reached the provider. */
export function wasNotSent(error: unknown): boolean {
  for (let depth = 0; error instanceof Error && depth < 16; depth++) {
    const { code, syscall, errors, cause } = Object(error)
    if (syscall === 'connect' || connectionCodes.test(String(code))) return true
    if (error.name === 'AI_LoadAPIKeyError' || error.name === 'AI_LoadSettingError') return true
    error = cause ?? errors?.[0]
  }
  return false
}

/** The notes must reset the count, so that an operator's retry gets all attempts again. */
function park(step: StepScope, notes: Notes, error: unknown): unknown {
  step.parks = true
  step.saveNotes(notes)
  return error
}

function tooManyAttempts(): Failure {
  const problem = `${maxBilledRetries + 1} attempts have failed or timed out, and the provider has probably billed them`
  return new Failure(`${problem}; fix the cause, and retry the execution`, { type: 'BilledAttempts' })
}
