import { once } from 'node:events'
import http2 from 'node:http2'
import net from 'node:net'
import type { TestContext } from 'node:test'

/** Starts an HTTP/2 reverse proxy for one node. Tests use it to inject faults and to count frames. */
export async function startProxy(t: TestContext, node: string) {
  const server = http2.createServer()
  const sockets: net.Socket[] = []
  const proxy = {
    address: '',
    sessions: [] as http2.ServerHttp2Session[],
    /** The number of PING and SETTINGS frames, excluding the initial SETTINGS frame of each connection. */
    probes: 0,
    /** Maps a method name to the handler of its next request. */
    intercepts: new Map<string, (stream: http2.ServerHttp2Stream, forward: () => void) => void>(),
    /** Resolves with the next request for a method, and does not forward it. */
    hold: (method: string) =>
      new Promise<{ stream: http2.ServerHttp2Stream; forward: () => void }>((resolve) => {
        proxy.intercepts.set(method, (stream, forward) => resolve({ stream, forward }))
      }),
    /** Closes the current connections, and forwards later requests to another node. */
    switchTo(other: string) {
      node = other
      for (const socket of sockets) socket.destroy()
    },
    /** Stops all traffic on the current connections without closing them. */
    freeze: () => sockets.forEach((socket) => socket.unpipe()),
  }
  server.on('session', (session) => {
    proxy.sessions.push(session)
    session.on('ping', () => proxy.probes++)
    session.once('remoteSettings', () => session.on('remoteSettings', () => proxy.probes++))
  })
  server.on('stream', (stream, headers) => {
    stream.on('error', () => {})
    const forward = () => {
      const upstream = http2.connect(`http://${node}`).on('error', () => stream.destroy())
      const request = stream.pipe(upstream.request(headers))
      request.on('error', () => stream.destroy())
      stream.on('close', () => upstream.destroy())
      request.on('response', (response) => {
        if (stream.closed || stream.destroyed) return
        stream.respond(response)
        request.pipe(stream)
      })
    }
    const method = headers[':path']?.split('/').pop() ?? ''
    const handle = proxy.intercepts.get(method) ?? forward
    proxy.intercepts.delete(method)
    handle(stream, forward)
  })
  const port = await listen(server)
  const relay = net.createServer({ noDelay: true }, (front) => {
    const back = net.connect({ port, host: '127.0.0.1', noDelay: true })
    for (const socket of [front, back]) sockets.push(socket.on('error', () => {}))
    front.pipe(back).pipe(front)
  })
  proxy.address = `127.0.0.1:${await listen(relay)}`
  t.after(() => {
    for (const listener of [relay, server]) listener.close()
    for (const connection of [...proxy.sessions, ...sockets]) connection.destroy()
  })
  return proxy
}

/** Listens on a free loopback port, and returns the port. */
export async function listen(server: net.Server): Promise<number> {
  await once(server.listen(0, '127.0.0.1'), 'listening')
  return (server.address() as net.AddressInfo).port
}
