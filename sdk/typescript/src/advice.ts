// The CLI commands that a wait reason or an error recommends.
import type { Advice as AdviceMessage } from './gen/common_pb.js'

/** A CLI command that a wait reason or an error recommends for a forward-only function, a build or a policy. */
export interface Advice {
  /** When the command applies, such as `the work is done`. It is empty if it always applies. */
  condition: string
  /** The path of the command, such as `execution resolve`. */
  operation: string
  /** The id or the name to act on. It is empty if the operation has none, or if you must choose it. */
  target: string
  /** The flags, without their dashes. The value is true for a flag that takes none, and null if you must choose it. */
  arguments: Record<string, string | true | null>
  /** The command line for a POSIX shell. An upper-case placeholder stands for each value to choose. */
  command: string
}

export function adviceOf({ condition, operation, target, arguments: flags, command }: AdviceMessage): Advice {
  const entries = flags
    .filter(({ name }) => name)
    .map(({ name, value, placeholder }) => [name, placeholder ? null : (value ?? true)] as const)
  return { condition, operation, target, arguments: Object.fromEntries(entries), command }
}
