// The conformance program of the TypeScript SDK. test/conformance/README.md specifies its behaviour.
import { createHash } from 'node:crypto'
import { request } from 'node:http'
import { createRequire } from 'node:module'
import { json, text } from 'node:stream/consumers'
import { setTimeout } from 'node:timers/promises'
import * as pawl from '../../../../sdk/typescript/dist/esm/index.js'

const config = JSON.parse(process.env.CONFORMANCE)

class CardDeclined extends Error {}
class PaymentFailed extends Error {}
class LimitExceeded extends Error {}

pawl.terminalErrors(LimitExceeded)

const warehouse = pawl.resource('warehouse')

/** A Standard Schema that converts JSON to a Date, a tuple and a Map. */
const sample = {
  '~standard': {
    version: 1,
    validate(value) {
      const { at, pair, names } = value ?? {}
      const valid = {
        at: typeof at === 'string' && !Number.isNaN(Date.parse(at)),
        pair: Array.isArray(pair) && pair.length === 2 && pair.every(Number.isInteger),
        names: typeof names === 'object' && names !== null,
      }
      const issues = Object.keys(valid).flatMap((key) => (valid[key] ? [] : { path: [key], message: 'invalid' }))
      if (issues.length > 0) return { issues }
      return {
        value: { at: new Date(at), pair, names: new Map(Object.entries(names).map(([k, v]) => [Number(k), v])) },
      }
    },
  },
}

/** Returns a Standard Schema that checks the fields of an object with predicates. */
function objectSchema(fields) {
  const validate = (value) => {
    const invalid = Object.keys(fields).filter((key) => !fields[key](value?.[key]))
    return invalid.length > 0 ? { issues: invalid.map((key) => ({ path: [key], message: 'invalid' })) } : { value }
  }
  return { '~standard': { version: 1, validate } }
}

/** Returns the schema of a method's input. The SDK can register only a Zod schema, and only forward-only code does so. */
function methodSchema() {
  if (!config.forwardOnly) return objectSchema({ test: (value) => typeof value === 'string' })
  const { z } = createRequire(import.meta.resolve('../../../../sdk/typescript/package.json'))('zod')
  return z.object({ test: z.string(), script: z.unknown() })
}

const summary = ({ at, pair, names }) => [at.getUTCFullYear(), pair[0] + pair[1], names.get(7)]
const indexes = (count) => Array.from({ length: count }, (_, i) => i)

let unstableCalls = 0
/** Returns another string in each call. It uses no random generator, which would stall a forward-only function. */
const unstable = () => createHash('sha256').update(`${process.pid} ${unstableCalls++}`).digest('hex')

const functions = new Map()
const requests = new Map()
const entities = new Map()
const steps = new Map()
const stepNamed = (name) => steps.get(name)?.step ?? pawl.remoteStep(name)

/** Each operation gets the scope and its operands. */
const operations = {
  do: async (s, ...scripts) => (await operations.list(s, ...scripts)).at(-1),
  async list(s, ...scripts) {
    const values = []
    for (const script of scripts) values.push(await evaluate(s, script))
    return values
  },
  async step(s, name, script) {
    const result = await stepNamed(name)({ test: s.test, arg: await evaluate(s, script) })
    return steps.get(name)?.kind === 'sample' ? summary(result) : result
  },
  error: (s, message) => Promise.reject(new CardDeclined(message)),
  caused: (s, message, cause) => Promise.reject(new PaymentFailed(message, { cause: new CardDeclined(cause) })),
  terminal: (s, type, message, data) => Promise.reject(new pawl.Terminal(message, { type, data })),
  retry_after: (s, millis, message) => Promise.reject(new pawl.RetryAfter(millis, message)),
  panic: () => Promise.reject('boom'),
  big: (s, length) => 'x'.repeat(length),
  not_json: () => new Map(),
  unstable,
  print: (s, text) => console.log(text),
  context: () => pawl.context(),

  emit: async (s, script) => pawl.emit(await evaluate(s, script)),
  checkpoint: async (s, script) => pawl.checkpoint(await evaluate(s, script)),
  last_checkpoint: () => pawl.lastCheckpoint(),
  task_log: (s, text) => pawl.attempt().log(text),
  resource: () => warehouse.get(),
  threads: () => 0,
  check: async () =>
    Object.fromEntries((await pawl.check()).map((f) => [f.executionId, f.stalls ? 'stalls' : 'changes'])),

  step_raising: async (s, name, script) =>
    stepNamed(name).options({ onError: 'raise' })({ test: s.test, arg: await evaluate(s, script) }),
  task: (s, name, input) => pawl.task(name)(input),
  workflow: (s, name, input) => pawl.workflow(name)(input),
  child: ({ test }, name, script) => pawl.remoteFn(name)({ test, script }),
  detach: ({ test }, name, script) => pawl.remoteFn(name).detach({ test, script }),
  continue: ({ test }, script) => pawl.continueWith({ test, script }),
  sleep: (s, millis) => pawl.sleep(millis),
  sleep_until: (s, millis) => pawl.sleepUntil(new Date(pawl.now().getTime() + millis)),
  wait: (s, name, millis) => pawl.waitFor(name, { timeout: millis || undefined }),
  wait_sample: async (s, name) => summary(await pawl.signal(name, { schema: sample }).wait()),
  now: () => pawl.now().getTime(),
  uuid: () => pawl.uuid(),
  random: () => pawl.random(),
  since: (s, tag, script) => (pawl.since(tag) ? evaluate(s, script) : null),
  state: (s, state) => pawl.setState(state),
  compensate: async (s, name, script) =>
    pawl.compensate(stepNamed(name), { test: s.test, arg: await evaluate(s, script) }),
  log: (s, text) => pawl.log.info(text),

  async repeat(s, count, script) {
    for (let index = 0; index < count; index++) await evaluate({ ...s, index }, script)
  },
  each: (s, count, limit, script) =>
    pawl.each(indexes(count), (index) => evaluate({ ...s, index }, script), { limit: limit || undefined }),
  index: (s) => s.index,
  all: (s, ...scripts) => pawl.each(scripts, (script) => evaluate(s, script)),
  async shuffled(s, ...scripts) {
    const values = []
    const order = scripts.map((_, i) => [unstable(), i]).sort()
    await pawl.each(order, async ([, i]) => (values[i] = await evaluate(s, scripts[i])))
    return values
  },
  race: (s, ...scripts) => pawl.race(...scripts.map((script) => () => evaluate(s, script))),
  spawn: (s, name, script) =>
    void s.futures.set(
      name,
      pawl.spawn(() => evaluate(s, script)),
    ),
  await: (s, name) => s.futures.get(name),
  note: async (s, script) => void s.notes.push(await evaluate(s, script)),
  notes: (s) => [...s.notes],
  try: (s, script) => evaluate(s, script).catch(caught),
  async finally(s, script, cleanUp) {
    try {
      return await evaluate(s, script)
    } finally {
      await evaluate(s, cleanUp)
    }
  },
  ignore: (s, script) =>
    evaluate(s, script).then(
      () => null,
      () => null,
    ),
  shield: (s, script) => pawl.shield(() => evaluate(s, script)),
  canceled: () => pawl.canceled(),
  block: (s, millis) => setTimeout(millis),
  variant: (s, ...scripts) => evaluate(s, scripts[Math.min(s.variant, scripts.length - 1)]),

  call: (s, name, options, script) =>
    call(s, functions.get(name), { test: s.test, script }, options, functions.get(options.compensation)),
  method(s, type, key, options, script) {
    const entity = entities.get(type)(key)
    return call(s, entity.change, { test: s.test, script }, options, options.compensation && entity.revert)
  },
  async request(s, fn, name, options, script) {
    const start = 'start' in options ? { test: s.test, script: options.start } : undefined
    const target = requests.get(fn)[name].to({ id: options.id, key: options.to, start })
    return call(s, target, await evaluate(s, script), options)
  },
  async send(s, fn, name, { id, to, key }, script) {
    const signal = pawl.signal(name)
    const payload = await evaluate(s, script)
    if (s.client) await functions.get(fn).execution(id).signal(signal, payload, { key })
    else await (id === undefined ? signal.to(fn, { key: to }) : signal.to({ id }))(payload)
  },
  find: async (s, fn, key) => (await functions.get(fn).find(key)).id,

  async receive(s, name, millis, script) {
    const received = await requests.get(s.fn)[name].wait({ timeout: millis || undefined })
    return evaluate({ ...s, received, payload: name === 'typed' ? summary(received.value) : received.value }, script)
  },
  payload: (s) => s.payload,
  reply: async (s, script) => s.received.reply(await evaluate(s, script)),
  reject: (s, type, message, data) => s.received.reject(message, { type, data }),

  async callback(s, millis, script, schema) {
    const done = pawl.callback({ timeout: millis || undefined, schema })
    await evaluate({ ...s, handle: done.handle }, script)
    return done
  },
  callback_sample: async (s, millis, script) => summary(await operations.callback(s, millis, script, sample)),
  handle: (s) => s.handle,
  async publish({ test }, handle) {
    const url = await pawl.callbackUrl(handle)
    await text(await post({ test, url }))
    return { url }
  },

  async step_in(s, name, domain, script) {
    const step = stepNamed(name).options({ domain: (await evaluate(s, domain)) || undefined })
    return step({ test: s.test, arg: await evaluate(s, script) })
  },
  step_domain: () => pawl.attempt().stepDomain,

  append: async (s, script) => s.state.items.push(await evaluate(s, script)),
  field: (s, name) => pawl.parseJson(pawl.stringifyJson(s.state[name])),
  entity_key: () => pawl.entityKey(),
  delete_entity: () => pawl.deleteEntity(),
  entity_items: async (s, type, key) => (await entities.get(type)(key).state()).items,

  async inline(s, name, input, captured) {
    const { test } = s
    const [stored, arg] = await operations.list(s, input, captured)
    return stepNamed(name)(() => drive(name, { test, arg }), stored === null ? undefined : { test, arg: stored })
  },
  limit: (s, message) => Promise.reject(new LimitExceeded(message)),
  record: async (s, id, file) => void (await new pawl.Client().execution(id).record({ file })),
  replay: (s, file, options) => pawl.replay(file, options).then(describeReplay, (error) => ({ error: error.message })),
}

function describeReplay(outcome) {
  const value = { new: outcome.newCalls.map(({ name }) => name), result: outcome.result ?? null }
  try {
    outcome.assertSame()
    return { ...value, same: true }
  } catch {
    return { ...value, same: false }
  }
}

/** Calls a function, a method or a request, from a client or from a function. */
async function call({ client }, target, input, { key, delay, mode }, compensation) {
  if (client) {
    const options = { key, delay, ifExists: key && 'return-existing' }
    return mode === 'detach' ? (await target.start(input, options)).id : target.run(input, options)
  }
  const configured = target.options({ key, delay, compensation })
  if (mode === 'compensate') return pawl.compensate(configured, input)
  return mode === 'detach' ? configured.detach(input) : configured(input)
}

async function evaluate(scope, script) {
  if (!Array.isArray(script)) return script
  const [name, ...operands] = script
  return (await operations[name](scope, ...operands)) ?? null
}

function caught(error) {
  if (error instanceof pawl.StepFailed) {
    return { caught: 'StepFailed', type: error.type, message: error.message, data: error.data ?? null }
  }
  if (error instanceof pawl.ExecutionFailed) {
    return { caught: 'StepFailed', type: error.type, message: error.errorMessage, data: error.data ?? null }
  }
  if (error instanceof pawl.TimedOut) return { caught: 'TimedOut' }
  if (error instanceof pawl.Canceled) return { caught: 'Canceled' }
  if (error instanceof pawl.BadSignal) return { caught: 'BadSignal' }
  throw error
}

/** Reports the start of a step to the driver, and evaluates the response. */
async function drive(step, { test, arg }) {
  const { executionId, ref, number, idempotencyKey, compensatedKey } = pawl.attempt()
  const start = { test, arg, step, execution: executionId, ref, attempt: number, key: number ? idempotencyKey : '' }
  start.undoes = compensatedKey
  return evaluate({ test }, await json(await post(start)))
}

/** Sends JSON to the driver. Unlike fetch, request has no timeout. */
function post(body) {
  return new Promise((resolve, reject) => {
    request(config.driver, { method: 'POST' }, resolve).on('error', reject).end(pawl.stringifyJson(body))
  })
}

const toTrigger = ({ name, cron, input, event, condition, key }) =>
  cron ? pawl.cron(name, cron, { input }) : pawl.event(name, event, { condition, key })

const denyingMiddleware = (name) => (attempt, next) => {
  if (attempt.context.deny?.includes(name)) throw new pawl.Terminal(name, { type: 'Denied' })
  return next()
}

const interpret = (scope, { test, script }) =>
  evaluate({ ...scope, test, index: 0, futures: new Map(), notes: [] }, script)

for (const { name, version, variant, dropped, triggers, messageOrder, requests: hasRequests } of config.functions) {
  const options = { version, dropped, messageOrder, triggers: triggers?.map(toTrigger) }
  const body = (input) => interpret({ fn: name, variant }, input)
  functions.set(name, (config.forwardOnly ? pawl.durableFn : pawl.fn)(name, options, body))
  if (!hasRequests) continue
  requests.set(name, {
    ask: pawl.request(name, 'ask', { starts: true }),
    notify: pawl.request(name, 'notify', { starts: true, reply: false }),
    typed: pawl.request(name, 'typed', { input: sample }),
  })
}
for (const { name, variant } of config.entities ?? []) {
  const input = methodSchema()
  const method = (variant) => pawl.method({ input }, (state, input) => interpret({ state, variant }, input))
  const defaults = variant ? { items: [], level: 7 } : { items: [], label: 'none' }
  const options = config.forwardOnly ? { rules: '0.6' } : {}
  entities.set(name, pawl.entity(name, defaults, { change: method(0), revert: method(1) }, options))
}
for (const { name, kind, was, strict, shared, compensation, retries, timeout, progress } of config.steps) {
  const body = (input) => (kind === 'echo' ? input.arg : drive(name, input))
  const output = kind === 'sample' ? sample : undefined
  const defaults = { retries, timeout: timeout && `${timeout}s`, progressTimeout: progress && `${progress}s` }
  const options = { ...defaults, was, output, strict, shared, compensation: steps.get(compensation)?.step }
  steps.set(name, { kind, step: kind === 'inline' ? pawl.inlineStep(name, options) : pawl.step(name, options, body) })
}

if (config.run !== null)
  console.log(`result ${pawl.stringifyJson(await evaluate({ test: '', client: true }, config.run))}`)
else
  await pawl.serve({
    concurrency: config.concurrency,
    domain: config.domain,
    stepDomain: config.stepDomain,
    middleware: ['outer', 'inner'].map(denyingMiddleware),
    resources: [warehouse.provide('warehouse')],
    onStall: (stall) => console.log(`stall hook: ${stall.executionId} ${stall.function} ${stall.version}`),
    hooks: { eagerReplay: config.eager, keepMillis: 1000 },
  })
