// The effects that an entity's method has left without committing its state.

/** A call that an entity's method made before it ended without committing its state. */
export interface RemainingEffect {
  /** The reference name of the call. */
  ref: string
  /** The name of the step, task type or child. */
  name: string
  /** The id of the call's task, which belongs to the method's execution. */
  taskId: string
  /** The key with which you can look up the effect in the other system. */
  idempotencyKey: string
  /** `POSSIBLY_UNDONE` means that a registered compensation has run. */
  outcome: 'COMPLETED' | 'UNKNOWN' | 'POSSIBLY_UNDONE'
}

type Listed = Omit<RemainingEffect, 'ref'> & { taskReferenceName: string }

/** Returns the effects in the output of a failure. Other workers may report any output. */
export function remainingEffectsIn(output: string): RemainingEffect[] {
  const listed = (JSON.parse(output || '{}') as Record<string, unknown>)['pawl.remaining_effects']
  if (!Array.isArray(listed)) return []
  return (listed.filter(Boolean) as Listed[]).map(({ taskReferenceName: ref, ...others }) => ({ ref, ...others }))
}
