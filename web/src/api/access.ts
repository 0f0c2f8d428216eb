// Predicts whether the node would refuse an operation. Every request and every button asks here. The node enforces
// the permissions; while the caller is unknown, the console refuses nothing.
import { remembered } from '../store'
import { matches } from './pattern'
import { procedureOf } from './request'
import { session } from './session'
import type { Calls } from './types'

export type Operation = keyof Calls | 'Dev.Get' | 'Dev.KillLeader'

/** A guard against slips that people switch on for themselves; the server knows nothing of it. */
export const readOnly = remembered('readOnly', false)

const reads =
  /\.(Get\w*|List\w*|Inspect|Explain|Logs|Status|Activity|Next|Runs|History|Validate|Test|Check|Report|Triggers|Types|Features|Calls)$/

/** Permissions that deniedProcedures does not report. Any caller gets a reduced Cluster.Status, which no page uses. */
const otherPermissions: Partial<Record<Operation, string>> = {
  'Cluster.Status': 'cluster.read',
  'Dev.KillLeader': 'cluster.admin',
}

/** The permissions that a binding can restrict to some definitions, events or queues. */
const restrictable: Partial<Record<Operation, string>> = {
  'Execution.Start': 'execution.start',
  'Event.Publish': 'event.publish',
  'Task.Update': 'task.work',
}

/** The target of Task.Update for a task that waits for an outside result, such as a HUMAN task. */
export const waitingTask = '$waiting'

const held = (name: string) => session.value.caller?.permissions?.find(({ permission }) => permission === name)

const requires = (permission: string) => `This requires the permission ${permission}, which you do not have.`

/** Returns the reason why the caller's roles forbid an operation. The target is a definition, event or queue. */
export function denial(operation: Operation, target?: string): string | undefined {
  const { caller } = session.value
  if (!caller) return
  // Three permissions allow Task.Update, each for different tasks.
  if (operation === 'Task.Update') {
    if (held('execution.operate')) return
    if (target === waitingTask) return held('execution.signal') ? undefined : requires('execution.signal')
    if (!held('task.work')) return requires('execution.operate')
  }
  const other = otherPermissions[operation]
  const missing = other && !held(other) ? other : caller.deniedProcedures?.[procedureOf(operation)]
  // An operation on the whole cluster needs its permission in the default namespace.
  if (missing && held(missing)) return requires(`${missing} in the namespace default`)
  if (missing) return requires(missing)
  const permission = restrictable[operation]
  if (!permission || !target) return
  const patterns = held(permission)?.patterns
  if (patterns && !patterns.some((pattern) => matches(pattern, target)))
    return `You have the permission ${permission} only for ${patterns.join(', ')}.`
}

/** Returns the reason why the page may not do an operation, or undefined if it may. */
export function refusal(operation: Operation, target?: string): string | undefined {
  const locked = readOnly.value && !reads.test(operation)
  return denial(operation, target) ?? (locked ? 'The console is in read-only mode.' : undefined)
}
