import type { IncomingMessage, ServerResponse } from 'node:http'
import { resolveBuild } from '../build.js'
import { Client } from '../client/client.js'
import { type Duration, toMillis } from '../duration.js'
import { messageOf } from '../errors.js'
import { warner } from '../log.js'
import { register } from '../register.js'
import { resolveNamespace } from '../rpc/namespace.js'
import { requireNode } from '../runtime.js'
import type { WorkerOptions } from '../worker/worker.js'
import { connectMillis, exitIsPending, Invocation, unreachable } from './invocation.js'
import { readBody, verify, WakeError } from './request.js'

const headers = { 'content-type': 'application/json' }

/** Options of {@link handler} and {@link nodeHandler}. */
export interface HandlerOptions extends Omit<WorkerOptions, 'name' | 'domain' | 'drainTimeout' | 'signal'> {
  /** The platform's request timeout, minus the time of a cold start. */
  maxDuration: Duration
  /** The time that the longest step needs. The default is about half of maxDuration. */
  stepBudget?: Duration
  /** The secret of the webhook integration. The default is `PAWL_WAKE_SECRET`. */
  secret?: string
}

interface Incoming {
  method: string | undefined
  header: (name: string) => string
  body: () => Promise<Buffer>
  disconnected: () => boolean
}

/**
 * Returns a fetch-style handler that runs a worker whenever the cluster wakes it. It needs the Node.js runtime.
 *
 * Set `PAWL_BUILD`, and connect the URL with `pawl build wake`. A step that outlasts the invocation is aborted, and its
 * attempt fails unless it has saved a new checkpoint. If the step does not stop, the handler ends the process.
 *
 * @throws `TypeError` if a duration or the namespace is invalid. `pawl build wake` reports other configuration errors.
 */
export function handler(options: HandlerOptions): (request: Request) => Promise<Response> {
  const respond = responder(options)
  return async (request) => {
    const { status, body } = await respond({
      method: request.method,
      header: (name) => request.headers.get(name) ?? '',
      body: () => readBody(request.body),
      disconnected: () => request.signal.aborted,
    })
    return new Response(body, { status, headers })
  }
}

/** Like {@link handler}, but for `node:http`, Express and Google's Functions Framework. */
export function nodeHandler(options: HandlerOptions): (req: IncomingMessage, res: ServerResponse) => Promise<void> {
  const respond = responder(options)
  return async (req, res) => {
    const { status, body } = await respond({
      method: req.method,
      header: (name) => String(req.headers[name] ?? ''),
      body: () => nodeBody(req),
      disconnected: () => res.destroyed,
    })
    if (!res.headersSent) res.writeHead(status, headers).end(body)
  }
}

/** A framework may have parsed the body. The leader sends compact JSON, so encoding it restores the signed bytes. */
async function nodeBody(req: IncomingMessage & { body?: unknown }): Promise<Buffer> {
  if (!req.readableEnded) return readBody(req)
  const { body = '' } = req
  return Buffer.isBuffer(body) ? body : Buffer.from(typeof body === 'string' ? body : JSON.stringify(body))
}

function responder({ maxDuration, stepBudget, secret, ...options }: HandlerOptions) {
  resolveNamespace(options.namespace) // It throws for an invalid name.
  const duration = toMillis(maxDuration)
  const budget = stepBudget === undefined ? undefined : toMillis(stepBudget)
  return async ({ method, header, body, disconnected }: Incoming) => {
    // `pawl integration check` sends an unsigned HEAD request.
    if (method === 'HEAD') return { status: 200, body: '' }
    const result: Record<string, unknown> = { type: 'pawl.wake.result' }
    let status = 200
    try {
      const { id, build, probe } = verify(secret ?? process.env.PAWL_WAKE_SECRET, header, await body())
      const { build: pinned, application } = resolveBuild(options, false)
      result.build = pinned || application
      if (application) {
        const advice = `set PAWL_BUILD=${application}/ID`
        throw new TypeError(`a serverless handler needs a build with an id, but has ${application}; ${advice}`)
      }
      if (!build || build !== result.build) throw new WakeError(409, 'the request is for another build')
      if (exitIsPending()) {
        throw new WakeError(503, 'the process is about to exit, because a step has ignored its cancellation')
      }
      requireNode('a serverless worker')
      const invocation = new Invocation(duration, budget)
      let namespace = resolveNamespace(options.namespace)
      const probeMillis = Math.min(connectMillis, Math.ceil(duration / 2))
      if (probe) namespace = await registerWithin(probeMillis, { ...options, build })
      else result.progress = await invocation.run({ ...options, build, name: id }, disconnected)
      if (namespace) result.namespace = namespace
    } catch (error) {
      status = error instanceof WakeError ? error.status : 500
      result.error = messageOf(error)
      // Unauthenticated requests must not fill the log.
      if ('build' in result) warner(options.logger ?? console)(`the wake request failed: ${messageOf(error)}`)
    }
    return { status, body: JSON.stringify(result) }
  }
}

/** Returns the namespace of the registration, or an empty string if the cluster has only the default one. */
async function registerWithin(millis: number, options: WorkerOptions): Promise<string> {
  const client = new Client(options)
  const signal = AbortSignal.timeout(millis)
  try {
    await register({ ...options, client, signal })
    return client.connection.reportedNamespace
  } catch (error) {
    throw signal.aborted ? new WakeError(503, unreachable) : error
  } finally {
    client.close()
  }
}
