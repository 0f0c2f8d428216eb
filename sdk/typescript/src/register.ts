import { type Deployment, resolveBuild } from './build.js'
import { type Client, defaultClient } from './client/client.js'
import { Declaration_State as State } from './gen/function_pb.js'
import type { CallOptions } from './rpc/connection.js'
import { PawlError } from './rpc/error.js'
import { openSandboxes } from './testing/sandboxes.js'
import { Catalog, type Declaration } from './spec.js'
import { checkChoice } from './validation.js'
import { sendRegistration } from './work-stream/registration.js'

/** Options of {@link register}. */
export interface RegisterOptions extends CallOptions {
  /** The steps and functions to register. The default is all that the process has declared. */
  serve?: readonly Declaration[]
  /** The default is a shared client that the environment configures. */
  client?: Client
  /**
   * The name of the application, or the build that stores the declarations, as in {@link WorkerOptions.build}. The
   * default is `PAWL_BUILD`, except while a test kit is open.
   */
  build?: string
  /**
   * States that the declarations are the whole application. The call then removes the application's other functions,
   * steps and triggers, and logs each as a warning of the client. It needs a name without an id, such as `shop`.
   */
  prune?: boolean
}

/**
 * Registers functions, step defaults and triggers without serving them. A worker does the same when it starts.
 * Call it from a deployment job if the workers lack the permission to change triggers.
 *
 * @returns Warnings about declarations that are not in effect, for example because an operator has edited them.
 * @throws {@link PawlError} with the code `permission_denied` if a change is not allowed, or `invalid_definition` if
 * a declaration is invalid. Other declarations may already have been registered.
 * @throws `TypeError` if an option is invalid.
 */
export async function register(options: RegisterOptions = {}): Promise<string[]> {
  const { client = defaultClient(), serve, signal, prune } = options
  const deployment = resolveBuild(options, openSandboxes.size > 0)
  checkChoice('prune', prune, [true, false])
  if (prune) checkPruning(deployment, options)
  const registration = { ...new Catalog(serve).registration(), ...deployment, prune }
  const onRemoved = (name: string) => client.logger.warn(`pawl: application ${deployment.application}: removed ${name}`)
  const states = await sendRegistration(client.connection, registration, { signal, onRemoved })
  const denied = states.filter(({ state }) => state === State.DENIED)
  if (denied.length > 0) throw new PawlError('permission_denied', denied.map(({ warning }) => warning).join('; '))
  return states.flatMap(({ warning }) => warning || [])
}

/** A caller may pass the options of its worker, which can include a domain. */
function checkPruning({ build, application }: Deployment, { domain }: RegisterOptions & { domain?: string }): void {
  if (build) throw new TypeError(`prune does not apply to the pinned build ${build}; promote the build instead`)
  if (!application) {
    throw new TypeError("prune needs the name of the application; set PAWL_BUILD=shop, or pass build: 'shop'")
  }
  if (domain) throw new TypeError(`prune changes the whole application, so it cannot have the domain ${domain}`)
}
