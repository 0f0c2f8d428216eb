import { createServer, type Server } from 'node:http'
import { inspect } from 'node:util'

/** A client that sends no request must not keep its connection. */
const requestMillis = 5000

/** The address of a health endpoint. Without a host, the endpoint listens on all interfaces. */
export interface HealthAddress {
  host: string | undefined
  port: number
}

/** Parses the healthAddress option or its default, which a test kit ignores. It returns undefined for no endpoint. */
export function resolveHealthAddress(option: string | undefined, inTestKit: boolean): HealthAddress | undefined {
  const address = option ?? (inTestKit ? '' : (process.env.PAWL_HEALTH_ADDR ?? ''))
  if (address === '') return undefined
  const match = /^(?:\[(.+)\]|([^:]*)):(\d{1,5})$/.exec(address)
  const port = Number(match?.[3])
  if (!match || port < 1 || port > 65_535) {
    const setting = 'healthAddress or PAWL_HEALTH_ADDR'
    throw new TypeError(`${setting} is ${inspect(address)}, but must be HOST:PORT or :PORT, such as ':8081'`)
  }
  return { host: match[1] || match[2] || undefined, port }
}

/**
 * Answers probes on the main thread, so both probes time out while its event loop is blocked. readinessProblem returns
 * why the worker cannot take tasks, or an empty string.
 */
export function serveHealth(
  address: HealthAddress,
  readinessProblem: () => string,
  failed: (error: Error) => void,
): Server {
  const server = createServer((request, response) => {
    const path = request.url?.split('?')[0]
    const problem = path === '/readyz' ? readinessProblem() : ''
    response.setHeader('Content-Type', 'text/plain').setHeader('Connection', 'close')
    if (path !== '/livez' && path !== '/readyz') response.writeHead(404).end('use /livez or /readyz\n')
    else response.writeHead(problem ? 503 : 200).end(`${problem || 'ok'}\n`)
  })
  server.on('error', (cause) => {
    const advice = 'give each worker its own healthAddress or PAWL_HEALTH_ADDR'
    failed(new Error(`cannot serve health checks: ${cause.message}; ${advice}`, { cause }))
  })
  return server.setTimeout(requestMillis).listen(address).unref()
}
