// Measures the three-step function on Restate.
import { once } from 'node:events'
import { Agent, request } from 'node:http'
import { createServer } from 'node:http2'
import * as restate from '@restatedev/restate-sdk'
import { measure, settings, step, type Payload } from './load.js'

const service = restate.service({
  name: 'bench',
  handlers: {
    chain: async (ctx: restate.Context, payload: Payload) => {
      for (const mark of 'abc') payload = await ctx.run(mark, () => step(payload, mark))
      return payload
    },
  },
})

// Restate's client library uses fetch, which needs more CPU time than node:http.
const agent = new Agent({ keepAlive: true })

function post<T>(url: string, body: unknown): Promise<T> {
  return new Promise((resolve, reject) => {
    request(url, { method: 'POST', agent, headers: { 'content-type': 'application/json' } }, (response) => {
      let text = ''
      response.setEncoding('utf8').on('error', reject)
      response.on('data', (chunk: string) => (text += chunk))
      response.on('end', () => {
        if ((response.statusCode ?? 500) < 300) resolve(JSON.parse(text) as T)
        else reject(new Error(`${url}: ${String(response.statusCode)}: ${text}`))
      })
    })
      .on('error', reject)
      .end(JSON.stringify(body))
  })
}

// restate.serve would listen on all interfaces.
const endpoint = new URL(`http://${settings.endpoint}`)
const server = createServer(restate.createEndpointHandler({ services: [service] }))
await once(server.listen(Number(endpoint.port), endpoint.hostname), 'listening')
await post(`${settings.admin}/deployments`, { uri: endpoint.origin })
await measure((payload) => post(`${settings.address}/bench/chain`, payload))
