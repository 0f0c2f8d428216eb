import { FunctionService } from '../gen/function_pb.js'
import { Backoff, pause } from './backoff.js'
import type { CallOptions, Connection } from './connection.js'
import { PawlError } from './error.js'

/** A new cluster enables its features once the leader knows the versions of all nodes, which can take this long. */
export const enableMillis = 3000

export type Feature =
  | 'step_defaults'
  | 'triggers'
  | 'request_context'
  | 'skipped_time'
  | 'interaction'
  | 'inline_steps'
  | 'rerun_result'
  | 'rerun_all_later'
  | 'tools'
  | 'repairs'
  | 'builds'
  | 'compensation_selection'
  | 'message_order'
  | 'forward_only'
  | 'namespaces'
  | 'cancel_final'
  | 'stall_exits'
  | 'applications'

const descriptions: Partial<Record<Feature, string>> = {
  applications: ' (a build option or PAWL_BUILD without an id)',
  cancel_final: ' (the option final of a cancellation)',
  stall_exits: " (the resolution 'abandon' and the option confirmed)",
  forward_only: " functions (pawl.durableFn and the rules '0.6')",
  interaction: ' (requests, entities, callbacks, delays and call options)',
  repairs: ' (repair plans, parked calls, step keys, and the options strict, rules and ifExists)',
}

/** Throws unless all nodes support a feature. An older node would silently ignore the feature's request fields. */
export async function requireFeature(connection: Connection, feature: Feature, options?: CallOptions): Promise<void> {
  if (connection.features.includes(feature)) return
  let deadline: number | undefined
  let fromProxy = false
  for (const backoff = new Backoff(10, 250); ; await pause(backoff.next(), options?.signal)) {
    try {
      connection.features = (await connection.call(FunctionService.method.features, {}, options)).features
    } catch (error) {
      if (!(error instanceof PawlError && error.code === 'unimplemented')) throw error
      fromProxy = error.fromProxy
      break
    }
    if (connection.features.includes(feature)) return
    deadline ??= performance.now() + enableMillis
    if (performance.now() > deadline) break
  }
  const details = descriptions[feature] ?? ''
  const problem = `the cluster does not support ${feature.replace('_', ' ')}${details}`
  throw Object.assign(new PawlError('unimplemented', `${problem}; upgrade the servers before the workers`), {
    fromProxy,
  })
}
