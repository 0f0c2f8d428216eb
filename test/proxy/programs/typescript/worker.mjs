// The TypeScript worker of the liveness tests. worker_test.go describes its functions.
import { randomBytes } from 'node:crypto'

import * as pawl from '../../../../sdk/typescript/dist/esm/index.js'

async function record(entry) {
  await globalThis.fetch(`http://${process.env.LEDGER}/${entry}`, { method: 'POST', body: process.env.WORKER })
}

const render = pawl.step('render', async (page) => {
  await record(`pages/${page}`)
  return randomBytes(1_500_000).toString('base64')
})
const pay = pawl.step('pay', { retries: 0 }, (entry) => record(entry))

async function batch({ first, pages }) {
  const results = await pawl.each([...Array(pages).keys()], (page) => render(first + page))
  return results.reduce((size, result) => size + result.length, 0)
}
const payment = ({ entry }) => pay(entry)

for (const [name, body] of Object.entries({ batch, payment })) {
  pawl.fn(name, body)
  pawl.durableFn(`durable_${name}`, body)
}

await pawl.serve()
