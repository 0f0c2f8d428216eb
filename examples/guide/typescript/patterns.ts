// The snippets of the guides to errors, parallel work, children, code changes and services.
import * as pawl from '@pawlhq/sdk'
import { charge, checkout, lock, shipped, unlock } from './guide.js'
import { exportReady, mailbox, uploadRow } from './pattern-fakes.js'

export const issueTicket = pawl.durableFn('issue_ticket', async () => {
  return [pawl.uuid(), pawl.now().toISOString(), String(pawl.random()), pawl.executionId()]
})

export const membership = pawl.durableFn('membership', async (month: number) => {
  await charge(900)
  pawl.setState({ paid: month })
  await pawl.sleep('30 days')
  pawl.continueWith(month + 1)
})

export const awaitExport = pawl.step('await_export', { totalTimeout: '1h' }, (name: string) => {
  if (!exportReady(name)) throw new pawl.Snooze('30s')
})

const authorizeCard = pawl.step('authorize_card', (cents: number) => {
  if (cents > 1000) throw new pawl.Terminal('over the limit', { type: 'Declined' })
})

export const choosePayment = pawl.durableFn('choose_payment', async (cents: number) => {
  try {
    await authorizeCard(cents)
  } catch (error) {
    if (error instanceof pawl.StepFailed && error.type === 'Declined') return 'invoice'
    throw error
  }
  return 'card'
})

export const emailCustomer = pawl.step('email_customer', { timeout: '30s' }, (text: string) => void mailbox.push(text))

export const trackParcel = pawl.durableFn('track_parcel', async () => {
  let parcel
  try {
    parcel = await shipped.wait({ timeout: '3 days' })
  } catch (error) {
    if (error instanceof pawl.TimedOut) return 'overdue'
    throw error
  }
  await emailCustomer(parcel)
  return parcel
})

export const closeAccount = pawl.durableFn('close_account', async (account: string) => {
  await lock(account)
  pawl.compensate(unlock, account)
  await authorizeCard(5000)
})

const uploadRows = pawl.step('upload_rows', async (rows: number) => {
  for (let row = 0; row < rows; row++) {
    pawl.attempt().cancelSignal.throwIfAborted()
    await uploadRow(row)
  }
})

export const uploadTable = pawl.durableFn('upload_table', async (rows: number) => uploadRows(rows))

export const chargeInvoice = pawl.durableFn('charge_invoice', async (invoice: string) => {
  const cents = 500
  for (let i = 0; i < 2; i++) await charge.options({ key: invoice })(cents)
})

const getRate = pawl.step('get_rate', { shared: true }, (carrier: string) => 100 * carrier.length)

const listRates = pawl.durableFn('list_rates', async (carriers: string[]) => {
  const rates = await pawl.each(carriers, (carrier) => getRate(carrier), { limit: 5 })
  return rates
})

export const lowestRate = pawl.durableFn('lowest_rate', async () => {
  const air = pawl.spawn(() => getRate('air'))
  const rail = await getRate('rail')
  return Math.min(await air, rail)
})

export const firstRate = pawl.durableFn('first_rate', async () => {
  return pawl.race(
    () => getRate('air'),
    () => getRate('rail'),
  )
})

export const reportDelay = pawl.durableFn('report_delay', async () => {
  const parcel = shipped.wait()
  const first = await Promise.race([parcel, pawl.sleep('1 day')])
  if (first === undefined) await emailCustomer('delayed')
  return parcel
})

export const buyGift = pawl.durableFn('buy_gift', async () => {
  const parcel = await checkout(500)
  await emailCustomer(parcel)
})

export const refreshRates = pawl.durableFn('refresh_rates', async (carriers: string[]) => {
  return listRates.options({ key: 'rates', ifExists: 'fail-if-running' })(carriers)
})

const remoteRate = pawl.remoteStep<string, number>('get_rate')
const remoteRates = pawl.remoteFn<string[], number[]>('list_rates')

export const askShipping = pawl.durableFn('ask_shipping', async () => {
  return [await remoteRate('air'), ...(await remoteRates(['rail']))]
})

const greetUser = (user: string) => void mailbox.push(`greeted ${user}`)
const recordScreening = (user: string) => void mailbox.push(`screened ${user}`)
const retries = { delay: '2s', maxDelay: '5m' } as const
export const screenUser = pawl.step('screen_user', { retries }, recordScreening)
export const sendGreeting = pawl.step('send_greeting', { was: ['send_letter'] }, greetUser)

export const enroll = pawl.durableFn('enroll', { dropped: ['send_fax'] }, async (user: string) => {
  if (pawl.since('screening')) await screenUser(user)
  await sendGreeting(user)
  await pawl.sleep('7 days')
  await emailCustomer(user)
})
