// Steps that write a ledger, and one that blocks the event loop. As the main module, it runs a worker.
import { appendFileSync, existsSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import * as pawl from '../dist/esm/index.js'

export function declare(directory: string, worker: string) {
  const record = (effect: string) => appendFileSync(join(directory, 'ledger'), `${effect} on ${worker}\n`)
  const blockUntilReleased = () => {
    record('block')
    while (!existsSync(join(directory, 'released'))) Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 20)
  }
  const hang = pawl.step('hang', { retries: 0, timeout: '2s' }, blockUntilReleased)
  const compute = pawl.step('compute', { retries: 0 }, blockUntilReleased)
  const pay = pawl.step('pay', { retries: 0, timeout: '6s' }, (id: string) => record(id))
  const quick = pawl.step('quick', { retries: 0, timeout: '2s' }, (id: string) => record(id))
  const hurried = pawl.fn('hurried', async () => void (await Promise.all([compute(), quick('local')])))
  const order = pawl.fn('order', async (id: string) => void (await pay(id)))
  const hanging = pawl.fn('hanging', async () => {
    try {
      await hang()
      return 'returned'
    } catch {
      return 'timed out'
    }
  })
  const siblings = pawl.fn('siblings', async () => void (await Promise.all([compute(), pay('sibling')])))
  return { hang, compute, pay, order, hanging, siblings, quick, hurried }
}

const [, main, address, directory = ''] = process.argv
if (main === fileURLToPath(import.meta.url)) {
  await pawl.serve({ address: address ?? '', name: 'first', serve: Object.values(declare(directory, 'first')) })
}
