// The test application for Google's Functions Framework. The Go program describes its behaviour.
import { setTimeout } from 'node:timers/promises'
import * as functions from '@google-cloud/functions-framework'
import { getTestServer } from '@google-cloud/functions-framework/testing'
import * as pawl from '../../../../sdk/typescript/dist/esm/index.js'

const { fetch, Request } = globalThis
const [app] = process.env.PAWL_BUILD.split('/')

async function record(order, effect) {
  const body = pawl.attempt().idempotencyKey
  const response = await fetch(`${process.env.LEDGER}/${order}/${effect}`, { method: 'POST', body })
  if (!response.ok) throw new Error(await response.text())
  return response.text()
}

const retries = { delay: '3s', backoff: 'fixed' }
const charge = pawl.step(`${app}_charge`, (order) => record(order, 'charge'))
const ship = pawl.step(`${app}_ship`, { retries }, (order) => record(order, 'ship'))
const undo = pawl.step(`${app}_undo`, (order) => record(order, 'undo'))

const work = pawl.step(`${app}_work`, { retries: 0, compensation: undo }, async (order) => {
  await record(order, 'start')
  if (pawl.lastCheckpoint()) return
  while ((await record(order, 'work')) !== 'done') {
    await setTimeout(200)
    if (order.endsWith('checkpoint')) pawl.checkpoint(true)
    if (order.endsWith('cooperative')) pawl.attempt().signal.throwIfAborted()
  }
})

async function placeOrder({ order }) {
  await charge(order)
  if (order.endsWith('waiting')) await pawl.sleep('3s')
  await ship(order)
  if (order.endsWith('waiting')) await pawl.waitFor('delivered')
}

for (const [name, body] of Object.entries({ order: placeOrder, export: async ({ order }) => await work(order) })) {
  pawl.fn(`${app}_${name}`, body)
  pawl.durableFn(`${app}_durable_${name}`, body)
}

const short = pawl.nodeHandler({ maxDuration: '8s', leaseTime: '5s' })
const long = pawl.handler({ maxDuration: '2m', concurrency: 1 })

functions.http('pawl', async (req, res) => {
  if (req.path !== '/long') return short(req, res)
  const { method, headers, rawBody: body } = req
  const response = await long(new Request(`http://${headers.host}${req.path}`, { method, headers, body }))
  res.status(response.status).send(await response.text())
})

// The framework's command starts the same server, but always listens on all interfaces.
getTestServer('pawl').listen(Number(process.env.PORT), '127.0.0.1')
