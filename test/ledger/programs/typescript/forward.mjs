// Interprets the forward-only programs of the ledger test. test/ledger/forward/README.md specifies the statements.
import { readFileSync } from 'node:fs'
import { request } from 'node:http'
import { join } from 'node:path'
import { json } from 'node:stream/consumers'
import * as pawl from '../../../../sdk/typescript/dist/esm/index.js'

/**
 * @typedef {{ op: string, id: string, name?: string, key?: string, raise?: boolean, undo?: boolean, limit?: number,
 *   greedy?: boolean, cents?: number, price?: string, body?: Statement[] }} Statement
 * @typedef {{ order: string, program: Statement, results: Record<string, number>, attempt: number }} Input
 * @typedef {Input & { broken: string, unclear: boolean }} Scope
 */

const [finished, abandoned] = [1, -1]
const maxAttempts = 3
const timeout = '20m'

/** A result that cannot be encoded. */
const circular = {}
circular.receipt = circular

/** @type {(step: string, transfer: object) => Promise<{ receipt: number }>} */
async function callBank(step, transfer) {
  const { executionId: execution, taskId: task, ref, idempotencyKey: key, compensatedKey } = pawl.attempt()
  const response = await new Promise((resolve, reject) => {
    request(`http://${process.env.LEDGER_BANK}`, { method: 'POST' }, resolve)
      .on('error', reject)
      .end(JSON.stringify({ ...transfer, step, key, compensatedKey, execution, task, ref }))
  })
  const { receipt, error } = await json(response)
  if (error === '') return { receipt }
  if (error === 'unusable') return circular
  if (error === 'bug') throw new TypeError('the step has a bug')
  if (error === 'decline') throw new pawl.Terminal('declined')
  throw error === 'throttle' ? new pawl.RetryAfter('10s') : new Error('unavailable')
}

/** @type {(step: string, options?: object) => object} */
const bankStep = (step, options = {}) => pawl.step(step, options, (transfer) => callBank(step, transfer))

const refund = bankStep('refund')
const read = bankStep('read', { readOnly: true })
const link = pawl.step('link', async ({ handle, ...to }) =>
  callBank('link', { ...to, url: await pawl.callbackUrl(handle) }),
)
const steps = {
  pay: bankStep('pay'),
  book: bankStep('book', { compensation: bankStep('unbook') }),
  wire: bankStep('wire', { retries: 1, compensation: bankStep('unwire', { retries: 1 }) }),
  once: bankStep('once', { retries: 0 }),
  inline: pawl.inlineStep('inline', { retries: 1 }),
}

/** @type {(scope: Scope, node: Statement) => Promise<unknown>} */
async function evaluate(scope, node) {
  if (node.id === scope.broken) throw new TypeError('the function has a bug')
  const { order, results } = scope
  const block = () => evaluate(scope, node.body[0]).then(() => finished)
  switch (node.op) {
    case 'pay':
      return pay(scope, node)
    case 'child':
    case 'method':
    case 'detach':
      return delegate(scope, node)
    case 'seq':
      for (const statement of node.body) await evaluate(scope, statement)
      return
    case 'each':
      return pawl.each(node.body, (item) => evaluate(scope, item), { limit: node.limit })
    case 'catch':
      results[node.id] = await block().catch((error) => {
        if (error instanceof pawl.StepFailed || (node.greedy && error instanceof pawl.Canceled)) return abandoned
        throw error
      })
      return
    case 'race':
      results[node.id] = await pawl.race(block, () => pawl.sleep('10s').then(() => abandoned))
      return
    case 'loop':
    case 'dun':
      return repeat(scope, node.op, node.body[0])
    case 'wait':
      results[node.id] = await pawl.signal('ticket').wait()
      return
    case 'signal':
      results[node.id] = await pawl.signal('signal').wait({ timeout })
      return
    case 'callback':
      return callback(scope, node)
    case 'read':
      results[node.id] = (await read({ order, item: node.id })).receipt
      return
    case 'sleep':
      return pawl.sleep('1s')
    case 'continue':
      return pawl.continueWith({ order, program: node.body[0], results, attempt: 0 })
    case 'reject':
      throw new pawl.Terminal('rejected')
  }
  throw new Error(`cannot execute ${node.op}`)
}

/** @type {(scope: Scope, node: Statement) => Promise<void>} */
async function callback({ order, results }, node) {
  const answer = pawl.callback({ timeout })
  await link({ order, item: node.body[0].id, handle: answer.handle })
  results[node.id] = (await answer).receipt
}

/** @type {(scope: Scope, op: string, block: Statement) => Promise<void>} */
async function repeat(scope, op, block) {
  const { order, program, results } = scope
  for (let { attempt } = scope; attempt < maxAttempts; attempt++) {
    await evaluate(scope, block)
    if (results[block.id] === finished) return
    await pawl.sleep('1s')
    if (op === 'dun') pawl.continueWith({ order, program, results, attempt: attempt + 1 })
  }
  throw new pawl.Terminal('no attempt has succeeded')
}

/** @type {(node: Statement, key?: string) => object} */
const callOptions = (node, key) => ({ ...(key && { key }), ...(node.raise && { onError: 'raise' }) })

/** @type {(scope: Scope, node: Statement) => Promise<void>} */
async function pay({ order, results, unclear }, node) {
  const transfer = { order, item: node.id, cents: node.cents ?? results[node.price] }
  if (node.undo) pawl.compensate(refund, transfer)
  const step = steps[node.name].options(callOptions(node, unclear ? undefined : node.key))
  const call = node.name === 'inline' ? step(() => callBank(node.name, transfer), transfer) : step(transfer)
  results[node.id] = (await call).receipt
}

/** @type {(scope: Scope, node: Statement) => Promise<unknown>} */
async function delegate({ order, results, unclear }, node) {
  const options = { ...callOptions(node, node.key && order + node.key), ...(node.undo && { compensation: reverse }) }
  const target = (node.op === 'child' ? functions[node.name] : till(order).spend).options(options)
  const input = { order, program: node.body[0], results: {}, attempt: 0 }
  if (node.op === 'detach') return target.detach(input)
  Object.assign(results, (await target(input)).results)
  if (node.key && unclear) pawl.compensate(refund, { order, item: input.program.id, cents: input.program.cents })
}

/** @type {(input: Input) => Promise<object>} */
async function interpret(input) {
  // The file represents the deployed code, so every replay reads it again.
  const deployment = JSON.parse(readFileSync(join(process.env.LEDGER_CODE, input.order), 'utf8'))
  await evaluate({ ...input, ...deployment }, input.program)
  return { results: input.results }
}

/** @type {(state: { count: number }, input: Input) => Promise<object>} */
function spend(state, input) {
  state.count++
  return interpret(input)
}

const functions = {
  plain: pawl.durableFn('plain', interpret),
  async: pawl.durableFn('async', interpret),
  timed: pawl.durableFn('timed', { timeLimit: '1h' }, interpret),
  classic: pawl.fn('classic', { strict: true }, interpret),
}
const reverse = pawl.durableFn('reverse', async ({ order, program }) =>
  refund({ order, item: program.id, cents: program.cents }),
)
const till = pawl.entity('Till', { count: 0 }, { spend }, { rules: '0.6' })

const eagerReplay = process.env.LEDGER_EAGER === 'true'
await pawl.serve({ concurrency: 1000, leaseTime: 20_000, hooks: { eagerReplay, keepMillis: eagerReplay ? 0 : 100 } })
