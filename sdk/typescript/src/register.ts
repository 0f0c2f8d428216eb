import { resolveBuild } from './build.js'
import { type Client, defaultClient } from './client/client.js'
import { Declaration_State as State } from './gen/function_pb.js'
import type { CallOptions } from './rpc/connection.js'
import { PawlError } from './rpc/error.js'
import { openSandboxes } from './testing/sandboxes.js'
import { Catalog, type Declaration } from './spec.js'
import { sendRegistration } from './work-stream/registration.js'

/** Options of {@link register}. */
export interface RegisterOptions extends CallOptions {
  /** The steps and functions to register. The default is all that the process has declared. */
  serve?: readonly Declaration[]
  /** The default is a shared client that the environment configures. */
  client?: Client
  /** Stores the declarations in this build. The default is `PAWL_BUILD`, except while a test kit is open. */
  build?: string
}

/**
 * Registers functions, step defaults and triggers without serving them. A worker does the same when it starts.
 * Call it from a deployment job if the workers lack the permission to change triggers.
 *
 * @returns Warnings about declarations that are not in effect, for example because an operator has edited them.
 * @throws {@link PawlError} with the code `permission_denied` if a change is not allowed, or `invalid_definition` if
 * a declaration is invalid. Other declarations may already have been registered.
 */
export async function register(options: RegisterOptions = {}): Promise<string[]> {
  const { client = defaultClient(), serve, signal } = options
  const build = resolveBuild(options, openSandboxes.size > 0)
  const states = await sendRegistration(client.connection, { ...new Catalog(serve).registration(), build }, { signal })
  const denied = states.filter(({ state }) => state === State.DENIED)
  if (denied.length > 0) throw new PawlError('permission_denied', denied.map(({ warning }) => warning).join('; '))
  return states.flatMap(({ warning }) => warning || [])
}
