// Finds the stored arguments that a new version of a step would refuse, for pawl.check and `pawl build drain`.
import { stepInput, UnfitArguments } from './field-history.js'
import { parse, stringify } from './json.js'
import type { CallRecord } from './replay/journal.js'
import type { Catalog } from './spec.js'

/** Explains why a step would refuse the arguments of an open call or a compensation. The text has no payload. */
export function storedArgumentProblem(calls: readonly CallRecord[], steps: Catalog['queues']): string | undefined {
  for (const { ref, input, argumentHistories } of calls) {
    if (!input || !argumentHistories) continue
    for (const [name, history] of Object.entries(parse(argumentHistories) as Record<string, object>)) {
      const step = steps.get(name)
      try {
        if (step?.kind === 'step') stepInput(input, step.input, stringify(history))
      } catch (error) {
        if (!(error instanceof UnfitArguments)) throw error
        return `the step ${name} cannot run for the recorded call ${ref}: ${error.message}`
      }
    }
  }
  return undefined
}
