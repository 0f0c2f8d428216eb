// The releases of the services shop and billing. test/ledger/releases/README.md specifies them.
import { request } from 'node:http'
import { text } from 'node:stream/consumers'
import * as pawl from '../../../../../sdk/typescript/dist/esm/index.js'
import { amountOf, schemasOf } from './payloads.mjs'

/**
 * @typedef {{ dropped?: string[], was?: string[], library?: boolean }} ReleaseOptions
 * @typedef {{ service: string, change: string, version: string } & ReleaseOptions} Release
 * @typedef {(payment: { order: string, cents: number }) => unknown} Block A part of the function checkout.
 */

const timeout = '6h'

/** @type {(...blocks: Block[]) => Block} */
function sequence(...blocks) {
  return async (payment) => {
    for (const block of blocks) await block(payment)
  }
}

/** Creates the declarations of one release. */
export class Program {
  /** @type {Map<string, pawl.Declaration>} */
  steps = new Map()

  /**
   * @param {string} bank
   * @param {Release} release
   */
  constructor(bank, release) {
    this.bank = bank
    this.release = release
    this.variant = `${release.change} ${release.version}`
    this.schemas = schemasOf(this.variant)
  }

  /** @returns {pawl.Declaration[]} */
  declare() {
    if (this.release.service === 'tickets') return this.tickets()
    return this.release.service === 'billing' ? this.billing() : this.shop()
  }

  /** @returns {pawl.Declaration[]} An unrelated service, whose steps have the same names as those of shop. */
  tickets() {
    const record = this.record()
    const notify = this.effect('notify')
    this.chargeStep('charge')
    this.effect('quote')
    this.effect('reserve')
    const ticket = pawl.durableFn('ticket', { input: this.schemas.Reference }, async (request) => {
      await record(request)
      await notify(request)
    })
    return [ticket, record, ...this.steps.values()]
  }

  /** @returns {pawl.Fn} The function that shop and tickets have in common. It calls each service's own step. */
  record() {
    const updateStatus = this.step('update_status', 'record', { input: this.schemas.Reference })
    return pawl.durableFn('record', { input: this.schemas.Reference }, (request) => updateStatus(request))
  }

  /** @returns {pawl.Declaration[]} */
  billing() {
    const input = this.schemas.Payment
    if (this.variant === 'fix-remote-step old') {
      return [pawl.step('authorize', { input }, () => Promise.reject(new ReferenceError('the step has a typo')))]
    }
    if (this.release.change === 'move-step') this.billStep(true)
    else if (this.variant === 'fix-remote-step new') this.step('authorize', 'reserve', { input })
    else this.step('collect', 'charge', { input })
    return [...this.steps.values()]
  }

  /** @returns {pawl.Declaration[]} */
  shop() {
    const { Reference, Order, Quote, Approval, Payment, Shipment } = this.schemas
    const approved = pawl.signal('approved', { schema: Approval })
    const shipped = pawl.signal('shipped', { schema: Shipment })
    const purchase = this.purchase()
    const notify = this.effect('notify')
    const library = this.release.library ? [this.record()] : []
    const quote = pawl.step('quote', { input: Reference, output: Quote }, async ({ order }) => {
      const { total, discount } = await this.callBank('quote', order, 0)
      // The schema keeps only the fields that it declares.
      return Quote.parse({ total, discount, rebate: discount, note: 'sale' })
    })
    const checkout = pawl.durableFn('checkout', { input: Order, dropped: this.release.dropped }, async (cart) => {
      for (const record of library) await record({ order: cart.order })
      const price = await quote({ order: cart.order })
      const tip = amountOf(Approval, await approved.wait({ timeout }), 'tip', 'gratuity')
      const discount = amountOf(Quote, price, 'discount', 'rebate')
      const postage = amountOf(Order, cart, 'postage', 'delivery')
      const payment = Payment.parse({ order: cart.order, cents: price.total - discount + postage + tip })
      await purchase(payment)
      await shipped.wait({ timeout })
      await notify(payment)
    })
    return [checkout, quote, ...library, ...this.steps.values()]
  }

  /** @returns {Block} The steps between the two signals. */
  purchase() {
    const { change, version } = this.release
    const charge = this.charge()
    if (change === 'add-step' && version !== 'old') {
      return sequence(this.branch(sequence(), this.effect('reserve')), charge)
    }
    if (change === 'fix-remote-step') return sequence(pawl.remoteStep('authorize'), charge)
    if (change === 'reorder-steps') {
      const reserve = this.effect('reserve')
      return this.branch(sequence(charge, reserve), sequence(reserve, charge))
    }
    if (change === 'remove-step' && version !== 'new') {
      return this.branch(sequence(this.effect('reserve'), charge), charge)
    }
    return charge
  }

  /** @returns {Block} */
  charge() {
    switch (this.variant) {
      case 'add-argument guarded': {
        const charge = this.chargeStep('charge')
        const redeem = this.effect('redeem')
        return this.branch(charge, async (payment) => charge({ ...payment, coupon: await redeem(payment) }))
      }
      case 'remove-argument old': {
        const charge = this.chargeStep('charge')
        return (payment) => charge({ ...payment, note: 'web' })
      }
      case 'replace-step new':
      case 'rename-step new':
        return this.chargeStep('pay')
      case 'replace-step guarded':
      case 'replace-step reverted':
        return this.branch(this.chargeStep('charge'), this.chargeStep('pay'))
      case 'move-step private':
        return this.billStep(false)
      case 'move-step old':
        return this.billStep(true)
      case 'move-step new':
        // These declarations must follow the recipe in docs/services.md.
        return pawl.remoteStep('bill', { compensation: pawl.remoteStep('refund_bill') })
      case 'rename-argument old': {
        const refund = this.step('refund', 'refund', { input: this.schemas.Payment })
        return sequence((payment) => pawl.compensate(refund, payment), pawl.remoteStep('collect'))
      }
      default:
        return this.chargeStep('charge')
    }
  }

  /**
   * Selects the code from before or after the change.
   *
   * @type {(before: Block, after: Block) => Block}
   */
  branch(before, after) {
    const { version } = this.release
    if (version === 'guarded') return (payment) => (pawl.since('change') ? after(payment) : before(payment))
    if (version === 'reverted') return (payment) => (pawl.since('revert') ? before(payment) : after(payment))
    return version === 'new' ? after : before
  }

  /** @type {(name: string) => Block} */
  effect(name) {
    const step = this.step(name, name, { input: this.schemas.Reference })
    return ({ order }) => step({ order })
  }

  /** @type {(name: string) => Block} */
  chargeStep(name) {
    const input = this.schemas.Payment
    const compensation = this.steps.get('refund') ?? this.step('refund', 'refund', { input })
    return this.step(name, 'charge', { input, compensation, was: this.release.was })
  }

  /**
   * Declares the step that moves to billing, and its compensation.
   *
   * @type {(shared: boolean) => Block}
   */
  billStep(shared) {
    const input = this.schemas.Payment
    const compensation = this.step('refund_bill', 'refund', { input, shared })
    return this.step('bill', 'charge', { input, shared, compensation })
  }

  /**
   * Declares a step that performs an operation at the bank. The step returns the redeemed coupon, or 0.
   *
   * @type {(name: string, operation: string, options: pawl.StepOptions & { input: object }) => pawl.Step}
   */
  step(name, operation, options) {
    const step = pawl.step(name, options, async (value) => {
      const cents = amountOf(options.input, value, 'cents', 'amount') - amountOf(options.input, value, 'coupon')
      return (await this.callBank(operation, value.order, cents)).coupon
    })
    this.steps.set(name, step)
    return step
  }

  /** @type {(operation: string, order: string, cents: number) => Promise<Record<string, number>>} */
  async callBank(operation, order, cents) {
    const { idempotencyKey: key, compensatedKey } = pawl.attempt()
    const { service, version } = this.release
    const response = await new Promise((resolve, reject) => {
      request(`http://${this.bank}`, { method: 'POST' }, resolve)
        .on('error', reject)
        .end(JSON.stringify({ operation, order, cents, key, compensatedKey, service, version }))
    })
    const body = await text(response)
    if (response.statusCode !== 200) throw new Error('the bank is unavailable')
    return JSON.parse(body)
  }
}
