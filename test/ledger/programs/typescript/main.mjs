// Interprets the programs of the ledger test with the TypeScript SDK. test/ledger/README.md specifies the statements.
import { readFileSync } from 'node:fs'
import { request } from 'node:http'
import { join } from 'node:path'
import { json } from 'node:stream/consumers'
import * as pawl from '../../../../sdk/typescript/dist/esm/index.js'

/**
 * @typedef {{ op: string, id: string, form: number, body?: Statement[], kind?: string, n?: number, step?: string,
 *   undo?: string, uuid?: boolean, inline?: boolean }} Statement
 * @typedef {{ receipt?: number, branch?: number, abandoned?: boolean, parts?: Value[] }} Value
 * @typedef {{ order: string, suffix: string, refunds: object[], ask?: object }} Scope
 * @typedef {() => Promise<Value>} Branch
 */

/** @type {(step: string, transfer: object) => Promise<Value>} */
async function callBank(step, { handle, ...transfer }) {
  const url = handle && (await pawl.callbackUrl(handle))
  const { executionId: execution, ref, idempotencyKey: key, compensatedKey } = pawl.attempt()
  const { tenant = '' } = pawl.context()
  const checkpoint = pawl.lastCheckpoint() ?? ''
  const response = await new Promise((resolve, reject) => {
    request(`http://${process.env.LEDGER_BANK}`, { method: 'POST' }, resolve)
      .on('error', reject)
      .end(JSON.stringify({ ...transfer, step, key, compensatedKey, execution, ref, tenant, checkpoint, url }))
  })
  const { receipt, error } = await json(response)
  if (error === 'temporary') pawl.checkpoint(key)
  if (error) throw error === 'terminal' ? new pawl.Terminal('declined') : new Error('unavailable')
  return { receipt }
}

/** @type {(step: string, options?: object) => (transfer: object) => Promise<Value>} */
function bankStep(step, options = {}) {
  return pawl.step(step, options, (transfer) => callBank(step, transfer))
}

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
  const inline = pawl.inlineStep(`${name}_inline`, options)
  steps[name] = bankStep(name, options)
  steps[inline.name] = (transfer) => inline(() => callBank(name, transfer), transfer)
}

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
      return { parts: await parallel(node.form, blocks) }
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
    case 'method': {
      const target = node.op === 'child' ? plain : wallet(scope.order).spend
      const { value, refunds, count } = await target({
        order: scope.order,
        program: node.body[0],
        suffix: scope.suffix,
      })
      for (const transfer of refunds) pawl.compensate(refund, transfer)
      return { receipt: count, parts: [value] }
    }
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

/** @type {(scope: Scope, node: Statement) => Promise<Value>} */
async function pay({ order, suffix, refunds }, node) {
  const transfer = { order, item: node.id + suffix, amount: node.n, nonce: node.uuid ? pawl.uuid() : '' }
  if (node.undo === 'before') pawl.compensate(refund, transfer)
  const value = await steps[node.inline ? `${node.step}_inline` : node.step](transfer)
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
  const iteration = (i) => (kind === 'equal' ? scope : { ...scope, suffix: `${scope.suffix}_${i}` })
  return Array.from({ length: n }, (_, i) => () => evaluate(iteration(i), body[0]))
}

/** @type {(blocks: Branch[]) => Promise<Value>} */
async function inOrder(blocks) {
  const parts = []
  for (const block of blocks) parts.push(await block())
  return { parts }
}

/** @type {(form: number, blocks: Branch[]) => Promise<Value[]>} */
async function parallel(form, blocks) {
  if (form % 6 === 0) return pawl.each(blocks, (block) => block())
  const promises = blocks.map((block) => (form % 6 <= 2 ? pawl.spawn(block) : block()))
  if (form % 6 === 5) await Promise.allSettled(promises)
  if (form % 2 === 1) return Promise.all(promises)
  return (await inOrder(promises.map((promise) => () => promise))).parts
}

/** @type {(input: { order: string, program?: Statement, suffix?: string }, ask?: object) => Promise<object>} */
async function interpret({ order, program, suffix = '' }, ask) {
  // The file represents the deployed code, so every replay reads it again.
  const code = program
    ? { version: 0, program }
    : JSON.parse(readFileSync(join(process.env.LEDGER_CODE, order), 'utf8'))
  const refunds = []
  return { version: code.version, value: await evaluate({ order, suffix, refunds, ask }, code.program), refunds }
}

/** @type {(name: string, options?: object) => (input: object) => Promise<object>} */
function declare(name, options = {}) {
  const ask = pawl.request(name, 'ask', { input: ticket })
  return pawl.fn(name, options, (input) => interpret(input, ask))
}

const plain = declare('plain')
declare('timed')
declare('dropped', { dropped: Object.keys(steps) })

const spend = async (state, input) => ({ count: ++state.count, ...(await interpret(input)) })
const wallet = pawl.entity('Wallet', { count: 0 }, { spend })

const eagerReplay = process.env.LEDGER_EAGER === 'true'
await pawl.serve({ concurrency: 1000, leaseTime: 6000, hooks: { eagerReplay, keepMillis: eagerReplay ? 0 : 100 } })
