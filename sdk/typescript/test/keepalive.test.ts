import assert from 'node:assert/strict'
import http2 from 'node:http2'
import net from 'node:net'
import { test } from 'node:test'
import { KeepaliveBackoff } from '../dist/esm/rpc/keepalive.js'
import { Http2Link } from '../dist/esm/rpc/link.js'
import { Node } from '../dist/esm/rpc/nodes.js'
import { listen } from './proxy.js'
import { until } from './support.js'

test('a blocked upload keeps its connection until the node stops responding', async (t) => {
  const uploadBytes = 32 << 20 // more than the socket buffers hold
  const server = http2.createServer({ settings: { initialWindowSize: uploadBytes } })
  let pings = 0
  server.on('session', (session) => session.on('ping', () => pings++).setLocalWindowSize(uploadBytes))
  server.on('stream', (stream) => stream.on('error', () => {}).respond())
  const port = await listen(server)
  const sockets: net.Socket[] = []
  const relay = net.createServer((front) => {
    const back = net.connect(port, '127.0.0.1')
    for (const socket of [front, back]) sockets.push(socket.on('error', () => {}))
    front.pipe(back).pipe(front)
  })
  const link = new Http2Link(new Node('http', `127.0.0.1:${await listen(relay)}`, true), {}, 1400)
  t.after(() => {
    for (const closable of [link, relay, server]) closable.close()
    for (const socket of sockets) socket.destroy()
  })
  let responded = false
  let failure: Error | undefined
  const sender = link.request('/', {}, { response: () => (responded = true), data() {}, end: (e) => (failure = e) })
  await until(() => responded)
  sockets[0]?.unpipe()
  sender.write(new Uint8Array(uploadBytes))
  // The first connection is now silent, because its pings wait behind the upload. Only the second one gets responses.
  await until(() => pings >= 15 || failure !== undefined) // These pings outlast the keepalive timeout.
  assert.equal(failure, undefined)
  for (const socket of sockets) socket.unpipe()
  await until(() => failure !== undefined)
  assert.match(String(failure), /no response for/)
})

test('repeated timeouts raise the keepalive timeout for ten minutes', () => {
  const backoff = new KeepaliveBackoff()
  const factors = [0, 10, 20, 30, 40, 700].map((seconds) => {
    backoff.timedOut(seconds * 1000)
    return backoff.factor(seconds * 1000)
  })
  assert.deepEqual(factors, [1, 1, 2, 4, 4, 1])
})
