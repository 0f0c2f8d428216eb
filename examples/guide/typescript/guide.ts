// The TypeScript snippets of the manual.
import * as pawl from '@pawlhq/sdk'
import { bank, type Catalog, complete, locks, report, sendLink, warehouse } from './services.js'

export const shipped = pawl.signal<string>('shipped')
export const refund = pawl.step('refund', () => bank.refundIfCharged(pawl.attempt().compensatedKey))
export const charge = pawl.step('charge', { timeout: '30s', compensation: refund }, (cents: number) =>
  bank.charge(cents, pawl.attempt().idempotencyKey),
)

export const checkout = pawl.durableFn('checkout', async (cents: number) => {
  await charge(cents)
  return shipped.wait({ timeout: '3 days' })
})

export const lock = pawl.step('lock', (account: string) => void locks.add(account))
export const unlock = pawl.step('unlock', (account: string) => locks.delete(account))

export const freeze = pawl.durableFn('freeze', async (account: string) => {
  await lock(account)
  try {
    await pawl.sleep('1h')
  } finally {
    await pawl.shield(() => unlock(account))
  }
})

export const copyPages = pawl.step('copy_pages', { progressTimeout: '1m' }, async (pages: number) => {
  for (let page = pawl.lastCheckpoint<number>() ?? 0; page < pages; page++) {
    await warehouse.copy(page)
    pawl.checkpoint(page + 1)
  }
})

export const catalog = pawl.resource<Catalog>('catalog')
export const price = catalog.step('price') // the method Catalog.price

export const reportErrors: pawl.Middleware = (attempt, next) =>
  next().catch((error: unknown) => {
    report(error, attempt.context.tenant)
    throw error
  })

const triggers = [pawl.cron('nightly', '0 2 * * *', { zone: 'Europe/Paris' })]
export const closeDay = pawl.durableFn('close_day', { triggers }, async () => {
  return pawl.context()['pawl.scheduledTime']
})

export const addItem = pawl.request<string, number>('cart', 'add_item', { starts: true })

export const cart = pawl.durableFn('cart', async () => {
  const items: string[] = []
  while (items.length < 3) {
    const request = await addItem.wait()
    if (request.value === 'caviar') request.reject('caviar is sold out', { type: 'SoldOut' })
    else request.reply(items.push(request.value))
  }
  return items
})

export const account = pawl.entity(
  'Account',
  { cents: 0 },
  {
    deposit: (state, { cents }: { cents: number }) => (state.cents += cents),
    withdraw: (state, { cents }: { cents: number }) => {
      if (cents > state.cents) throw new pawl.Terminal('insufficient funds')
      return (state.cents -= cents)
    },
  },
  { rules: '0.6' },
)

type Transfer = { from: string; to: string; cents: number }

export const transfer = pawl.durableFn('transfer', async (input: Transfer) => {
  const [source, target] = [account(input.from), account(input.to)]
  await source.withdraw.options({ compensation: source.deposit })({ cents: input.cents })
  await target.deposit.options({ compensation: target.withdraw })({ cents: input.cents })
})

export const wallet = pawl.entity(
  'Wallet',
  { cents: 0 },
  { read: (state) => state.cents },
  { rules: '0.6', stateVersion: 2, migrate: ({ balance = 0, ...others }) => ({ ...others, cents: balance }) },
)

const askReviewer = pawl.step('ask_reviewer', async (answer: pawl.CallbackHandle) => {
  await sendLink(await pawl.callbackUrl(answer))
})

export const review = pawl.durableFn('review', async () => {
  const answer = pawl.callback<{ approved: unknown }>({ timeout: '1 day' })
  await askReviewer(answer.handle)
  return (await answer).approved === true
})

export const renew = pawl.durableFn('renew', async (order: string) => {
  await checkout.options({ key: order, delay: '30 days' }).detach(500)
  await shipped.to(checkout, { key: order })('P7') // or to({ id })
})

const download = pawl.step<string, string>('download', () => pawl.attempt().stepDomain ?? '')
const encode = pawl.step('encode', (video: string) => `${pawl.attempt().stepDomain}/${video}`)

export const publish = pawl.durableFn('publish', async (video: string) => {
  const host = await download(video) // returns pawl.attempt().stepDomain
  return encode.options({ domain: host })(video)
})

const ask = pawl.inlineStep<string>('ask', { timeout: '1m' })

export const interview = pawl.durableFn('interview', async (questions: string[]) => {
  const history: string[] = []
  for (const [turn, question] of questions.entries()) {
    history.push(question)
    history.push(await ask(() => complete(history), { turn }))
  }
  return history
})
