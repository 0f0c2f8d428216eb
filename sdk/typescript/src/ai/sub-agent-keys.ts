// Withholds the idempotency key of a tool step from the plain sub-agents that run inside it. All their tools would get
// the same key, so a provider would discard every payment after the first.
import { AsyncLocalStorage } from 'node:async_hooks'
import { scope } from '../replay/branch.js'
import { StepScope } from '../step-scope.js'

const guarded = new WeakSet<StepScope>()
const subAgentOf = new AsyncLocalStorage<StepScope>()

/** Refuses a sub-agent's access to the key, in the same way as a nested call. */
export function guardKey(step: StepScope): void {
  const { idempotencyKey } = step.attempt
  guarded.add(step)
  Object.defineProperty(step.attempt, 'idempotencyKey', {
    get() {
      if (subAgentOf.getStore() === step) step.onNestedCall?.('a sub-agent without durable()')
      return idempotencyKey
    },
  })
}

/** Marks the rest of the calling run as a sub-agent, if it runs in a guarded step. */
export function enterSubAgent(): void {
  const step = scope.getStore()
  if (step instanceof StepScope && guarded.has(step)) subAgentOf.enterWith(step)
}
