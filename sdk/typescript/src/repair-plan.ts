import {
  PlannedCall_Outcome as Outcome,
  RepairGroup_Action as Action,
  type RepairPlan as Message,
} from './gen/repair_pb.js'

/** The effects of a retry, rerun, restart or upgrade on an execution and its descendants. */
export interface RepairPlan {
  /** The execution that the repair addresses. */
  executionId: string
  /** Identifies this plan. Pass it as `confirm` to accept it. */
  digest: string
  /** The repair may repeat an effect, or continues past an error handler. */
  needsConfirmation: boolean
  /** At most 100 groups of calls. Those that need confirmation come first. */
  groups: RepairGroup[]
  /** The groups do not cover all calls. */
  incomplete: boolean
  /** The plan as text. */
  summary: string
  /** The warnings and advice that the groups do not express. The summary includes them. */
  notes: string[]
}

/** The calls with one name that a repair treats in the same way. */
export interface RepairGroup {
  /**
   * `KEEP` keeps the outcome. `SAME_KEY` and `NEW_KEY` run the call again. `AFTER_FAILURE` keeps a call that may be an
   * error handler. `REDELIVER` and `DISCARD` apply to signals and requests.
   */
  action: Exclude<keyof typeof Action, 'ACTION_UNSPECIFIED'>
  /** The name of the step, task type, child or message. */
  name: string
  /** The function or workflow that has made the calls. */
  definition: string
  /** The number of calls. */
  count: number
  /** The first 20 calls. */
  calls: PlannedCall[]
  /** The group is a reason why the plan needs confirmation. */
  needsConfirmation: boolean
  /** The calls are strict. */
  strict: boolean
}

/** A call or a message in a plan. */
export interface PlannedCall {
  /** The reference name. */
  ref: string
  /** The id of the newest attempt. */
  taskId: string
  /** The outcome before the repair, or undefined for a message. An `UNKNOWN` call may have had its effect. */
  outcome: 'COMPLETED' | 'FAILED' | 'UNKNOWN' | 'NOT_STARTED' | undefined
}

export function repairPlan(plan: Message): RepairPlan {
  const { executionId, digest, needsConfirmation, incomplete, summary, notes } = plan
  const groups = plan.groups.map((group) => {
    const { name, definition, count, needsConfirmation, strict } = group
    const action = Action[group.action] as RepairGroup['action']
    const calls = group.calls.map(({ ref, taskId, outcome }) => {
      return { ref, taskId, outcome: outcome ? (Outcome[outcome] as PlannedCall['outcome']) : undefined }
    })
    return { action, name, definition, count, calls, needsConfirmation, strict }
  })
  return { executionId, digest, needsConfirmation, groups, incomplete, summary, notes }
}
