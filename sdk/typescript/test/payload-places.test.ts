// Applies each change of a type to every place in the table of docs/internals/renamed-fields.md.
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { test, type TestContext } from 'node:test'
import * as v from 'valibot'
import * as pawl from '../dist/esm/index.js'
import { Both, Noted, Original, priceOf, type Quote, quoteAs, type QuoteSchema, Renamed, stored } from './releases.js'
import { retryIfStalled, type Run, Site, untilCall, untilStall } from './releases.js'
import { collect, until } from './support.js'

/** One release of a program. The first release stores a payload, and a later one reads it. */
interface Program {
  /** The first declaration is the function to start. */
  code: pawl.Declaration[]
  /** Runs after the start, and resolves when the payload is stored. */
  store(run: Run, client: pawl.Client): Promise<void>
  /** Makes the release read the payload. */
  proceed(run: Run): Promise<void>
  /** pawl.check cannot know the change. */
  unchecked?: boolean
}

interface Release {
  /** The name of the function. Requests are declared for the whole process, so each test needs its own. */
  name: string
  schema: QuoteSchema
  /** Records the price. It throws in the first release. */
  pay(quote: Quote): void
}

function calling({ name }: Release, call: () => unknown, ...code: pawl.Declaration[]): Program {
  return {
    code: [pawl.durableFn(name, async () => void (await call())), ...code],
    store: (run) =>
      until(async () => (await collect(run.tasks())).some(({ reason }) => reason.includes('the bank is down'))),
    proceed: retryIfStalled,
  }
}

function reading(release: Release, read: () => PromiseLike<Quote>, ...code: pawl.Declaration[]): Program {
  const body = async () => {
    const quote = await read()
    await pawl.waitFor('go')
    release.pay(quote)
  }
  return {
    ...calling(release, body, ...code),
    store: (run) => untilCall(run, 'go'),
    proceed: (run) => run.signal('go'),
  }
}

function receiving(program: Program, ref: string, send: (run: Run, client: pawl.Client) => Promise<unknown>): Program {
  const store: Program['store'] = async (run, client) => {
    await untilCall(run, ref)
    await send(run, client)
    await untilCall(run, 'go')
  }
  return { ...program, store }
}

function compensating(release: Release, call: () => unknown, ...code: pawl.Declaration[]): Program {
  const read = async () => (await call(), stored)
  return { ...reading(release, read, ...code), proceed: (run) => run.cancel({ force: true }) }
}

const paying = ({ schema, pay }: Release) => pawl.step('pay', { input: schema }, pay)
const quoting = ({ schema }: Release) => pawl.step('quote', { output: schema }, () => quoteAs(schema))

const programs: Record<string, (release: Release) => Program> = {
  input(release) {
    const main = pawl.durableFn(release.name, { input: release.schema }, async (quote) => {
      await pawl.waitFor('go')
      release.pay(quote)
    })
    return { ...reading(release, async () => stored), code: [main] }
  },
  'step-argument'(release) {
    const pay = paying(release)
    return calling(release, () => pay(quoteAs(release.schema)), pay)
  },
  'remote-argument': (release) => calling(release, () => pawl.remoteStep('pay')(stored), paying(release)),
  'declared-compensation'(release) {
    const compensation = paying(release)
    const reserve = pawl.step('reserve', { input: release.schema, compensation }, () => {})
    return compensating(release, () => reserve(quoteAs(release.schema)), reserve, compensation)
  },
  'registered-compensation'(release) {
    const undo = paying(release)
    return compensating(release, () => pawl.compensate(undo, quoteAs(release.schema)), undo)
  },
  'step-result'(release) {
    const quote = quoting(release)
    return reading(release, () => quote(), quote)
  },
  'inline-result'(release) {
    const quote = pawl.inlineStep('quote', { output: release.schema })
    return reading(release, () => quote(() => quoteAs(release.schema)), quote)
  },
  'remote-result'(release) {
    const quote = pawl.remoteStep<void, Quote>('quote', { output: release.schema })
    // At the time of the check, the owner has not registered its new type.
    return { ...reading(release, () => quote(), quoting(release)), unchecked: true }
  },
  'child-result'(release) {
    const child = pawl.durableFn('child', { output: release.schema }, () => quoteAs(release.schema))
    return reading(release, () => child(), child)
  },
  signal(release) {
    const program = reading(release, () => pawl.waitFor('quoted', { schema: release.schema }))
    return receiving(program, 'quoted', (run) => run.signal('quoted', stored))
  },
  request(release) {
    const request = pawl.request(release.name, 'quoted', { input: release.schema, reply: false })
    const program = reading(release, async () => (await request.wait()).value)
    return receiving(program, 'quoted', ({ id }, client) => request.to({ id }).run(stored, { client }))
  },
  reply(release) {
    const name = `${release.name}_desk`
    const request = pawl.request<void, Quote>(name, 'quote', { output: release.schema })
    const desk = pawl.durableFn(name, async () => (await request.wait()).reply(quoteAs(release.schema)))
    return reading(release, async () => request.to({ id: await desk.detach() })(), desk)
  },
  callback(release) {
    const program = reading(release, () => pawl.callback({ schema: release.schema }))
    return receiving(program, 'callback', (run) => run.signal('callback', stored))
  },
}

/** Returns the first column of the table in the specification. */
function places(): string[] {
  const page = readFileSync(new URL('../../../docs/internals/renamed-fields.md', import.meta.url), 'utf8')
  const names = page.split('\n## Declarations')[0]?.match(/(?<=^\| `)[a-z-]+(?=` \|)/gm)
  assert.ok(names, 'the specification lists no place')
  return names
}

let tests = 0

/** Stores a payload with the first release. */
async function begin(t: TestContext, place: string, schema: QuoteSchema) {
  const program = programs[place]
  assert.ok(program, `the place ${place} has no program`)
  const site = await Site.open(t)
  const name = `place_${++tests}`
  const first = program({ name, schema, pay: () => assert.fail('the bank is down') })
  await site.deploy(...first.code)
  const run = await site.client.start(pawl.remoteFn(name), stored)
  await first.store(run, site.client)
  const paid: number[] = []
  const release = (schema: QuoteSchema) => program({ name, schema, pay: (quote) => void paid.push(priceOf(quote)) })
  const assertPaid = async () => {
    await until(async () => (await run.get()).ended)
    assert.deepEqual([...new Set(paid)], [500])
  }
  return { site, run, release, assertPaid }
}

const cents = v.optional(v.number(), 0)
const valibot = v.object({ total: v.number(), discount: cents })
const libraries = {
  Zod: { original: Original, renamed: Renamed, both: Both, noted: Noted },
  Valibot: {
    original: valibot,
    renamed: v.object({ total: v.number(), rebate: cents }),
    both: v.object({ ...valibot.entries, rebate: cents }),
    noted: v.object({ ...valibot.entries, note: v.optional(v.string(), '') }),
  },
}

for (const place of places()) {
  // The places share the code that reads schemas, so two of them suffice for the second library.
  const used = Object.entries(libraries).slice(0, place.startsWith('step-') ? 2 : 1)
  for (const [library, { original, renamed, both, noted }] of used) {
    test(`${place}: a renamed field stalls until both are declared (${library})`, async (t) => {
      const { site, run, release, assertPaid } = await begin(t, place, original)
      const next = release(renamed)
      if (!next.unchecked) assert.match(await site.findings(...next.code), /^stalls: .*discount/)
      await site.deploy(...next.code)
      await next.proceed(run)
      await untilStall(run, /the field discount, and rebate is missing/)
      await site.deploy(...release(both).code)
      await retryIfStalled(run)
      await assertPaid()
    })

    test(`${place}: a new optional field is no change (${library})`, async (t) => {
      const { site, run, release, assertPaid } = await begin(t, place, original)
      const next = release(noted)
      assert.equal(await site.findings(...next.code), '')
      await site.deploy(...next.code)
      await next.proceed(run)
      await assertPaid()
      assert.deepEqual(site.stalls, [])
    })
  }
}
