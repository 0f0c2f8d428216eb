// The compiler checks this file. It is never run.
import { z } from 'zod'
import * as pawl from '../dist/esm/index.js'
import { testKit } from '../dist/esm/testing.js'
import type { MustBeJson } from '../dist/esm/types.js'

type Same<A, B> = (<T>() => T extends A ? 1 : 2) extends <T>() => T extends B ? 1 : 2 ? true : false
declare function typeOf<Actual>(value: Actual): { is<Expected>(same: Same<Actual, Expected>): void }

interface Order {
  id: number | bigint
  note?: string
  items: { sku: string }[]
  parent?: Order
}

const tax = pawl.step('tax', (order: Order) => order.items.length)
const find = pawl.step('find', async (sku: string) => (sku ? { sku } : undefined))
const ping = pawl.step('ping', () => {})
const anything = pawl.step('anything', { was: ['old'] }, (value: pawl.JsonObject) => value)
const dated = z.object({ at: z.coerce.date(), count: z.number().default(1) })
const year = pawl.step('year', { input: dated }, ({ at, count }) => at.getFullYear() + count)
const stamp = pawl.step('stamp', { output: dated }, async () => ({ at: new Date() }))
const both = pawl.fn('both', { version: 2, input: z.string(), output: z.number() }, async (text) => text.length)

const checkout = pawl.fn('checkout', async (order: Order) => {
  typeOf(await find('a')).is<{ sku: string } | null>(true)
  typeOf(await year({ at: new Date() })).is<number>(true)
  typeOf((await stamp()).at).is<Date>(true)
  typeOf(await both('x')).is<number>(true)
  typeOf(await anything({})).is<pawl.JsonObject>(true)
  typeOf(await pawl.waitFor('s', { schema: z.boolean() })).is<boolean>(true)
  typeOf(await pawl.each([order], tax)).is<number[]>(true)
  typeOf(
    await pawl.race(
      () => tax(order),
      () => pawl.waitFor<string>('s'),
    ),
  ).is<number | string>(true)
  await ping()
  // @ts-expect-error The argument has the wrong type.
  await tax('order')
  // @ts-expect-error So has that of the compensation.
  pawl.compensate(tax, 5)
  // @ts-expect-error Months have no fixed length.
  await pawl.sleep('3 months')
  return { tax: await tax(order) }
})

typeOf(await (await checkout.start({ id: 1, items: [] })).result()).is<{ tax: number }>(true)
typeOf(await new pawl.Client().run(checkout, { id: 1n, items: [] })).is<{ tax: number }>(true)

const kit = await testKit()
const tagged = pawl.step('tagged', (): { kind: 'a' | 'b'; list: number[] } => ({ kind: 'a', list: [] }))
kit.mock(tagged, () => ({ kind: 'b', list: [1] }))
kit.mock(tagged, async () => ({ kind: 'b', list: [1] }))
kit.mock(anything, () => ({ list: [{ a: 1 }] }))
kit.mock(stamp, () => ({ at: new Date(), count: 1 }))
// @ts-expect-error The mock has another result type.
kit.mock(tax, () => 'text')

// @ts-expect-error A Date would return as a string.
pawl.step('date', async () => ({ at: new Date() }))
// @ts-expect-error A Map is not JSON.
pawl.fn('map', async (input: { names: Map<number, string> }) => input.names.size)
// @ts-expect-error A small bigint would return as a number.
pawl.step('big', () => 1n)
// @ts-expect-error The result does not fit the schema.
pawl.step('wrong', { output: z.number() }, () => 'text')

const refund = pawl.step('refund', (order: { cents: number }) => order.cents)
pawl.step('charge', { compensation: refund }, (order: { cents: number; card: string }) => order.card)
pawl.step('lock', { compensation: tagged }, (name: string) => name)
// @ts-expect-error The compensation needs another input.
pawl.step('book', { compensation: refund }, (city: string) => city)
// @ts-expect-error Call options do not hide the input of the compensation.
pawl.step('rebook', { compensation: refund.options({}) }, (city: string) => city)

declare const sharedOptions: pawl.StepOptions
typeOf(pawl.step('shared', sharedOptions, (city: string) => city.length)).is<pawl.Step<string, number>>(true)
pawl.step('spread', { ...sharedOptions, input: z.string() }, (city) => city.length)

const shipped = pawl.signal<{ id: string }>('shipped')
const dates = pawl.signal('dates', { schema: dated })
typeOf(await shipped.wait()).is<{ id: string }>(true)
typeOf((await dates.wait()).count).is<number>(true)
await checkout.execution('id').signal(dates, { at: '2031-05-06' })
// @ts-expect-error The payload has another type.
await checkout.execution('id').signal(shipped, { id: 7 })
// @ts-expect-error The payload is missing.
await checkout.execution('id').signal(shipped)

const byPeriod = (input: { period: 'day' | 'week' }) => input.period
pawl.fn(
  'report',
  { triggers: [pawl.cron('a', '@daily', { input: { period: 'day' } }), pawl.event('b', 'e')] },
  byPeriod,
)
// @ts-expect-error The trigger's input has another type.
pawl.fn('report', { triggers: [pawl.cron('a', '@daily', { input: 7 })] }, byPeriod)
// @ts-expect-error The trigger has no input.
pawl.fn('report', { triggers: [pawl.cron('a', '@daily')] }, byPeriod)

const service = pawl.resource<{
  total(order: Order): Promise<number>
  ping(): void
  today(): Date
  add(a: 1, b: 1): 2
}>('service')
typeOf(service.step('total')).is<pawl.Step<Order, number>>(true)
service.step('ping')()
// @ts-expect-error A Date would return as a string.
service.step('today')
// @ts-expect-error A step takes one argument.
service.step('add')

// The compile error names the fields that JSON changes.
type Complaint = MustBeJson<{ id: bigint; content: string | ({ text: string } | { image?: string | URL })[] }[]>
declare const fields: Complaint[keyof Complaint]
typeOf(fields).is<'value[].id' | 'value[].content[].image'>(true)

const amount = z.object({ cents: z.number().default(1) })
const account = pawl.entity(
  'Account',
  { cents: 0, notes: [] as string[] },
  {
    deposit: (state, { cents }: { cents: number }) => (state.cents += cents),
    untyped: async (state, { cents }) => (state.cents -= cents),
    notes: (state) => state.notes,
    withdraw: pawl.method({ input: amount }, async (state, { cents }) => (state.cents -= cents)),
    stamp: pawl.method({ input: z.string(), output: dated }, (state, at) => ({ at, count: state.cents })),
    clear: pawl.method({ version: 2 }, (state) => state.notes.splice(0)),
    note: pawl.method({ dropped: ['old'] }, (state, text: string) => state.notes.push(text)),
    async later(state): Promise<string> {
      return account(pawl.entityKey()).deposit.options({ delay: '1h' }).detach(state)
    },
  },
)
// @ts-expect-error JSON changes the state.
pawl.entity('Dated', { at: new Date() }, { get: () => 1 })
// @ts-expect-error JSON changes the result.
pawl.entity('Dated', {}, { get: () => new Date() })
// @ts-expect-error The state has no such field.
pawl.entity('Empty', { cents: 0 }, { get: pawl.method({ input: amount }, (state) => state.euros) })

const addItem = pawl.request<string, number, Order>('checkout', 'add_item', { starts: true })
const reschedule = pawl.request('checkout', 'reschedule', { input: dated, output: z.string() })
const comment = pawl.request<string>('checkout', 'comment', { reply: false })
// @ts-expect-error A request needs a reply type, or reply: false.
pawl.request<string>('checkout', 'unclear')

pawl.fn('interaction', async () => {
  const a = account('a')
  typeOf(await a.state()).is<{ cents: number; notes: string[] }>(true)
  typeOf(await a.notes()).is<string[]>(true)
  typeOf(await a.clear()).is<string[]>(true)
  typeOf(await a.withdraw.run({})).is<number>(true)
  typeOf((await a.stamp('2030-01-01')).at).is<Date>(true)
  typeOf(await a.deposit.options({ compensation: a.withdraw })({ cents: 1 })).is<number>(true)
  typeOf(await pawl.remoteEntity<{ add(n: number): string }>('Remote')('a').add(1)).is<string>(true)
  typeOf((await reschedule.wait()).value.at).is<Date>(true)
  typeOf(await addItem.to({ id: '1' })('sku')).is<number>(true)
  typeOf(await comment.to({ key: 'k' }).run('text')).is<null>(true)
  typeOf((await pawl.callback({ schema: dated })).at).is<Date>(true)
  pawl.compensate(a.deposit, { cents: 1 })
  pawl.compensate(ping.options({ domain: 'host' }), undefined)
  // @ts-expect-error The input has the wrong type.
  await a.note(1)
  // @ts-expect-error The method has no input.
  await a.clear('all')
  // @ts-expect-error The compensation cannot take the input.
  a.deposit.options({ compensation: a.note })
  // @ts-expect-error The function's input has the wrong type.
  addItem.to({ key: 'k', start: 1 })
  // @ts-expect-error A target has an id or a key, but not both.
  addItem.to({ id: '1', key: 'k' })
  // @ts-expect-error The reply has the wrong type.
  await addItem.wait().then((request) => request.reply('one'))
  // @ts-expect-error The SDK sends the reply.
  await comment.wait().then((request) => request.reply(null))
  // @ts-expect-error The payload has the wrong type.
  await pawl.signal<number>('count').to(checkout, { key: 'k' })('one')
})
