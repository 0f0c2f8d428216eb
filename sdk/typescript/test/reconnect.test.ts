// Tests workers behind a path that fails temporarily.
import assert from 'node:assert/strict'
import http2 from 'node:http2'
import net from 'node:net'
import { test, type TestContext } from 'node:test'
import * as pawl from '../dist/esm/index.js'
import { listen, startProxy } from './proxy.js'
import { cluster, recorder, until, work } from './support.js'

const { address, client } = await cluster()
let steps = 0

/** Starts a TCP proxy. While `resetsHttp2` is set, it resets HTTP/2 connections and forwards HTTP/1.1. */
async function startResettingProxy(t: TestContext) {
  const sockets: net.Socket[] = []
  const proxy = { address: '', resetsHttp2: false, resets: 0, cut: () => sockets.forEach((socket) => socket.destroy()) }
  const server = net.createServer((front) => {
    sockets.push(front.on('error', () => {}))
    front.once('data', (first) => {
      if (proxy.resetsHttp2 && first.toString().startsWith('PRI')) {
        proxy.resets++
        return void front.resetAndDestroy()
      }
      const back = net.connect(Number(address.split(':')[1]), '127.0.0.1').on('error', () => {})
      sockets.push(back)
      back.write(first)
      front.pipe(back).pipe(front)
    })
  })
  proxy.address = `127.0.0.1:${await listen(server)}`
  t.after(() => (server.close(), proxy.cut()))
  return proxy
}

/** Starts a server that answers every request with an error page. */
async function startErrorPage(t: TestContext, status: number) {
  const page = { address: '', requests: 0 }
  const server = http2.createServer((_, response) => {
    page.requests++
    response.writeHead(status, { 'content-type': 'text/html' }).end('<h1>Error</h1>')
  })
  page.address = `127.0.0.1:${await listen(server)}`
  t.after(() => server.close())
  return page
}

function startWorker(t: TestContext, options: pawl.WorkerOptions) {
  const step = pawl.step(`increment_${steps++}`, (n: number) => n + 1)
  const logger = recorder()
  const worker = work(t, { discovery: false, serve: [step], logger, ...options })
  const running = <T>(promise: Promise<T>) => Promise.race([promise, worker.stopped])
  return {
    worker,
    logger,
    /** Waits for a condition, and rejects if the worker stops first. */
    runsUntil: (condition: () => boolean) => {
      let stopped = false
      return running(until(() => stopped || condition())).finally(() => (stopped = true))
    },
    check: async () => assert.equal(await running(client.run(step, 1)), 2),
  }
}

for (const status of [401, 403, 404, 502]) {
  test(`a worker that had a stream outlasts HTTP ${status} from a proxy`, async (t) => {
    const [proxy, page] = await Promise.all([startProxy(t, address), startErrorPage(t, status)])
    const { runsUntil, check, logger } = startWorker(t, { address: proxy.address })
    await check()
    proxy.switchTo(page.address)
    await runsUntil(() => page.requests >= (status === 404 ? 11 : 3)) // Eleven attempts outlast the wait at the start.
    proxy.switchTo(address)
    await check()
    assert.ok(logger.lines.length < 4, logger.lines.join('\n'))
  })

  test(`a starting worker outlasts a brief HTTP ${status} from a proxy`, async (t) => {
    const page = await startErrorPage(t, status)
    const proxy = await startProxy(t, page.address)
    const { runsUntil, check } = startWorker(t, { address: proxy.address })
    await runsUntil(() => page.requests >= 3)
    proxy.switchTo(address)
    await check()
  })
}

test('a starting worker tries HTTP/2 again after reset connections', async (t) => {
  const proxy = await startResettingProxy(t)
  proxy.resetsHttp2 = true
  const { runsUntil, check } = startWorker(t, { address: proxy.address })
  await runsUntil(() => proxy.resets >= 4) // Two resets downgrade the address.
  proxy.resetsHttp2 = false
  await check()
})

test('a worker that had a stream survives a failover to an address that resets HTTP/2', async (t) => {
  const [first, second] = await Promise.all([startResettingProxy(t), startResettingProxy(t)])
  const { runsUntil, check } = startWorker(t, { address: `${first.address},${second.address}` })
  await check()
  first.resetsHttp2 = second.resetsHttp2 = true
  first.cut()
  await runsUntil(() => second.resets >= 4)
  second.resetsHttp2 = false
  await check()
})

test('a worker skips misconfigured addresses', async (t) => {
  const [http1, page, good] = await Promise.all([
    startResettingProxy(t),
    startErrorPage(t, 404),
    startProxy(t, address),
  ])
  http1.resetsHttp2 = true
  await startWorker(t, { address: `${http1.address},${page.address},${good.address}` }).check()
})

test('an address that is not a Pawl node stops a starting worker', async (t) => {
  const { worker } = startWorker(t, { address: (await startErrorPage(t, 404)).address })
  await assert.rejects(worker.stopped, { code: 'unimplemented', message: /not a Pawl node/ })
})

test('a worker that stops before its first connection rejects with the fault', async (t) => {
  const page = await startErrorPage(t, 404)
  const { worker, runsUntil } = startWorker(t, { address: page.address })
  await runsUntil(() => page.requests >= 3)
  await assert.rejects(worker.stop(), { code: 'unimplemented', message: /not a Pawl node/ })
})
