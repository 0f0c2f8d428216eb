import { appendFileSync, existsSync, readFileSync } from 'node:fs'
import { setTimeout } from 'node:timers/promises'
import * as pawl from '@pawlhq/sdk'

interface Order {
  customer: string
  country: string
}

const countries = ['US']

pawl.durableFn('order', async (order: Order) => {
  await charge(order)
  await pawl.waitFor('packed')
  await ship(order)
})

const charge = pawl.step('charge', (order: Order) => callProvider(`charge ${order.customer}`))

const ship = pawl.step('ship', async (order: Order) => {
  if (!countries.includes(order.country)) throw new Error(`cannot ship to ${order.country}`)
  await callProvider(`ship ${order.customer}`)
})

// Simulates a bank or a carrier that ignores a repeated idempotency key.
async function callProvider(request: string) {
  const key = pawl.attempt().idempotencyKey
  const seen = existsSync('ledger.txt') && readFileSync('ledger.txt', 'utf8').includes(`${key} `)
  appendFileSync('ledger.txt', `${key} ${request} ${seen ? 'ignored' : 'done'}\n`)
  while (existsSync('hang')) await setTimeout(1000)
}

await pawl.serve()
