// Connects an application's clients and workers to the test kits that are open in the same process.
import type { Client } from '../client/client.js'
import { type ConnectionOptions, resolveSettings, type Settings } from '../rpc/settings.js'
import type { TestHooks } from '../worker/dispatcher.js'
import type { Worker } from '../worker/worker.js'

/** The part of a test kit that clients and workers use. */
export interface Sandbox {
  readonly address: string
  readonly client: Client
  /** Whether workers register their triggers. */
  readonly triggers: boolean
  /** Returns the hooks for one session of a worker. crash replaces that session, and returns its stream name. */
  hooks(crash: () => Promise<string> | undefined): TestHooks
  /** Notifies the kit that a worker of the application serves these queues. The name may be empty. */
  join(worker: Worker, queues: readonly string[], application: string): void
}

export const openSandboxes = new Set<Sandbox>()

/** The options that keep the credentials and the namespace in the environment away from a sandbox. */
export const noEnvironment = { namespace: '', token: '', caFile: '', certFile: '', keyFile: '' }

/** Returns the open sandbox at an address. Without an address, it returns the only open sandbox. */
export function findSandbox(address?: ConnectionOptions['address']): Sandbox | undefined {
  const open = [...openSandboxes]
  if (address !== undefined)
    return open.find((sandbox) => hosts(sandbox.address).some((host) => hosts(address).includes(host)))
  if (open.length > 1) throw new TypeError('several test kits are open; pass kit.address or kit.client to select one')
  return open[0]
}

/** Like resolveSettings, but an open sandbox replaces the cluster, the credentials and the namespace of the environment. */
export function settingsFor(options: ConnectionOptions): Settings {
  const sandbox = findSandbox(options.address)
  if (!sandbox) return resolveSettings(options)
  const { address = sandbox.address, namespace = '' } = options
  return resolveSettings({ ...noEnvironment, ...options, address, namespace })
}

function hosts(address: string | readonly string[]): string[] {
  return String(address)
    .split(',')
    .map((host) => host.trim().replace(/^http:\/\/|\/$/g, ''))
}
