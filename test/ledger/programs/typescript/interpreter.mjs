// Interprets the programs of the ledger test with the TypeScript SDK. test/ledger/README.md specifies the statements.
import { readFileSync } from 'node:fs'
import { request } from 'node:http'
import { join } from 'node:path'
import { json } from 'node:stream/consumers'
import * as pawl from '../../../../sdk/typescript/dist/esm/index.js'

/**
 * @typedef {{ op: string, id: string, form: number, body?: Statement[], kind?: string, n?: number, step?: string,
 *   undo?: string, uuid?: boolean, inline?: boolean, limit?: number, key?: string }} Statement
 * @typedef {{ receipt?: number, branch?: number, abandoned?: boolean, parts?: Value[] }} Value
 * @typedef {{ order: string, suffix: string, path: string, nonce: string, code: object, refunds: object[],
 *   collected: Error[], ask?: object }} Scope
 * @typedef {() => Promise<Value>} Branch
 */

/** @type {(step: string, transfer: object) => Promise<Value>} */
async function callBank(step, { handle, ...transfer }) {
  const url = handle && (await pawl.callbackUrl(handle))
  const { executionId: execution, ref, idempotencyKey: key, compensatedKey } = pawl.attempt()
  const { tenant = '' } = pawl.context()
  const checkpoint = pawl.lastCheckpoint() ?? ''
  const program = process.env.LEDGER_PROGRAM
  const response = await new Promise((resolve, reject) => {
    request(`http://${process.env.LEDGER_BANK}`, { method: 'POST' }, resolve)
      .on('error', reject)
      .end(JSON.stringify({ ...transfer, step, key, compensatedKey, execution, ref, tenant, checkpoint, url, program }))
  })
  const { receipt, error } = await json(response)
  if (error === 'unusable') return circular
  if (error === 'temporary') pawl.checkpoint(key)
  if (error) throw error === 'terminal' ? new pawl.Terminal('declined') : new Error('unavailable')
  return { receipt }
}

/** @type {(step: string, options?: object) => (transfer: object) => Promise<Value>} */
function bankStep(step, options = {}) {
  return pawl.step(step, options, (transfer) => callBank(step, transfer))
}

/** A result that cannot be encoded. */
const circular = {}
circular.receipt = circular

/** A Standard Schema for the payload of a request or a callback. */
const ticket = {
  '~standard': {
    version: 1,
    validate: (value) =>
      Number.isInteger(value?.receipt) ? { value } : { issues: [{ path: ['receipt'], message: 'must be an integer' }] },
  },
}

const link = bankStep('link')
const refund = bankStep('refund')
const stepOptions = { pay: {}, wire: { strict: true }, book: { compensation: bankStep('unbook') } }
const steps = {}
for (const [name, options] of Object.entries(stepOptions)) {
  steps[name] = bankStep(name, options)
  steps[`${name}_inline`] = pawl.inlineStep(`${name}_inline`, options)
}
const dropped = Object.keys(steps)
for (const name of ['alert', 'once', 'park_by_type']) steps[name] = bankStep(name)
steps.park = bankStep('park', { park: true, retries: 0 })

/** @type {(scope: Scope, node: Statement) => Promise<Value>} */
async function evaluate(scope, node) {
  const blocks = branches(scope, node)
  const timer = () => pawl.sleep(node.n).then(() => ({ abandoned: true }))
  switch (node.op) {
    case 'pay':
      return pay(scope, node)
    case 'sleep':
      await pawl.sleep(node.n)
      return {}
    case 'wait':
      return pawl.signal(node.id).wait()
    case 'seq':
    case 'loop':
      return inOrder(blocks)
    case 'all':
    case 'each':
      return { parts: await parallel(node, blocks) }
    case 'race':
      return pawl.race(() => inOrder(blocks), timer)
    case 'select':
      return Promise.race([inOrder(blocks), timer()])
    case 'if':
    case 'since': {
      const branch = Number(node.op === 'if' ? pawl.random() < 0.5 : pawl.since(node.id))
      return { branch, parts: [await blocks[branch]()] }
    }
    case 'try': {
      const parts = []
      try {
        parts.push(await blocks[0]())
      } finally {
        parts.push(await pawl.shield(blocks[1]))
      }
      return { parts }
    }
    case 'catch':
      try {
        return await inOrder(blocks)
      } catch (error) {
        if (error instanceof (node.kind === 'failed' ? pawl.StepFailed : pawl.Canceled)) return { abandoned: true }
        throw error
      }
    case 'child':
    case 'method':
      return delegate(scope, node)
    case 'handle':
      return handle(scope, node.kind, blocks)
    case 'repeat':
      return repeat(node, blocks, timer)
    case 'reject':
      throw new pawl.Terminal('rejected')
    case 'request': {
      const received = await scope.ask.wait()
      const value = { receipt: received.value.receipt, parts: [await blocks[0]()] }
      received.reply(value)
      return value
    }
    case 'callback': {
      const done = pawl.callback({ schema: ticket })
      await link({ order: scope.order, item: node.id + scope.suffix, handle: done.handle })
      return { receipt: (await done).receipt }
    }
  }
  throw new Error(`cannot execute ${node.op}`)
}

/**
 * Runs a block in a child or a method, and registers its refunds.
 * @type {(scope: Scope, node: Statement) => Promise<Value>}
 */
async function delegate({ order, suffix, code, refunds }, node) {
  let target = node.op === 'child' ? functions[code.child] : wallet(order).spend
  if (node.key) target = target.options({ key: order + node.key + suffix })
  const output = await target({ order, program: node.body[0], suffix })
  for (const transfer of output.refunds) pawl.compensate(refund, transfer)
  refunds.push(...output.refunds)
  return { receipt: output.count, parts: [output.value] }
}

/** @type {(scope: Scope, kind: string, blocks: Branch[]) => Promise<Value>} */
async function handle(scope, kind, [block, handler]) {
  try {
    return { parts: [await block()] }
  } catch (error) {
    if (!(error instanceof pawl.StepFailed)) throw error
    const value = await handler()
    if (kind === 'rethrow') throw error
    if (kind === 'wrap') throw new pawl.Terminal('wrapped', { cause: error })
    if (kind === 'collect') scope.collected.push(error)
    return { branch: 1, parts: [value] }
  }
}

/** @type {(node: Statement, blocks: Branch[], timer: Branch) => Promise<Value>} */
async function repeat({ kind, form }, [block, between], timer) {
  const attempt = () =>
    inOrder([block]).catch((error) => {
      if (kind === 'error' && (error instanceof pawl.StepFailed || error instanceof pawl.TimedOut)) {
        return { abandoned: true }
      }
      throw error
    })
  const race = () => (form % 2 === 0 ? pawl.race(attempt, timer) : Promise.race([attempt(), timer()]))
  let value = await (kind === 'error' ? attempt() : race())
  if (!value.abandoned) return value
  const second = await between()
  while (value.abandoned) value = await attempt()
  return { branch: 1, parts: [...value.parts, second] }
}

/** @type {(scope: Scope, node: Statement) => Promise<Value>} */
async function pay({ order, suffix, path, nonce, code, refunds }, node) {
  const transfer = { order, item: node.id + suffix, amount: node.n, nonce: node.uuid ? pawl.uuid() : nonce }
  if (node.undo === 'before') pawl.compensate(refund, transfer)
  let step = steps[node.inline ? `${node.step}_inline` : node.step]
  if (code.keys) step = step.options({ key: node.id + path })
  const value = await (node.inline ? step(() => callBank(node.step, transfer), transfer) : step(transfer))
  if (node.undo === 'after') pawl.compensate(refund, { ...transfer, ...value })
  if (node.undo) refunds.push({ ...transfer, ...value })
  return value
}

/**
 * Returns the iterations of a loop, or the blocks of another statement.
 * @type {(scope: Scope, node: Statement) => Branch[]}
 */
function branches(scope, { op, kind, n, body = [] }) {
  if (op !== 'loop' && op !== 'each') return body.map((child) => () => evaluate(scope, child))
  const { suffix, path } = scope
  const iteration = (i) => ({ ...scope, suffix: kind === 'equal' ? suffix : `${suffix}_${i}`, path: `${path}_${i}` })
  return Array.from({ length: n }, (_, i) => () => evaluate(iteration(i), body[0]))
}

/** @type {(blocks: Branch[]) => Promise<Value>} */
async function inOrder(blocks) {
  const parts = []
  for (const block of blocks) parts.push(await block())
  return { parts }
}

/** @type {(node: Statement, blocks: Branch[]) => Promise<Value[]>} */
async function parallel({ form, limit }, blocks) {
  if (form % 6 === 0) return pawl.each(blocks, (block) => block(), { limit })
  const promises = blocks.map((block) => (form % 6 <= 2 ? pawl.spawn(block) : block()))
  if (form % 6 === 5) await Promise.allSettled(promises)
  if (form % 2 === 1) return Promise.all(promises)
  return (await inOrder(promises.map((promise) => () => promise))).parts
}

/** @type {(input: Partial<Scope> & { program?: Statement }, ask?: object) => Promise<object>} */
async function interpret({ order, program, suffix = '', nonce = '' }, ask) {
  // The file represents the deployed code, so every replay reads it again.
  const code = JSON.parse(readFileSync(join(process.env.LEDGER_CODE, order), 'utf8'))
  const scope = { order, suffix, path: '', nonce, code, refunds: [], collected: [], ask }
  const value = await evaluate(scope, program ?? code.program)
  if (scope.collected.length > 0) throw new pawl.Terminal('some items have failed')
  return { version: program ? 0 : code.version, value, refunds: scope.refunds }
}

/** @type {(name: string, options: object) => void} */
function declare(name, options) {
  const ask = pawl.request(name, 'ask', { input: ticket })
  functions[name] = pawl.fn(name, options, (input) => interpret(input, ask))
}

const functions = {}
for (const [prefix, options] of Object.entries({ '': {}, strict_: { strict: true } })) {
  declare(`${prefix}plain`, options)
  declare(`${prefix}timed`, options)
  declare(`${prefix}dropped`, { ...options, dropped })
}

const spend = async (state, input) => ({ count: ++state.count, ...(await interpret(input)) })
const wallet = pawl.entity('Wallet', { count: 0 }, { spend })

export const allSteps = [...Object.values(steps), stepOptions.book.compensation, refund, link]

/** The steps of the scripted scenarios. */
export const hostedSteps = [
  steps.pay,
  steps.book,
  steps.pay_inline,
  steps.book_inline,
  stepOptions.book.compensation,
  refund,
]

/**
 * Runs statements that need no deployed file.
 * @type {(order: string, suffix: string, block: Statement) => Promise<Value>}
 */
export function runBlock(order, suffix, block) {
  return evaluate({ order, suffix, path: '', nonce: '', code: {}, refunds: [], collected: [] }, block)
}
