// Serves the functions of forward.go with the TypeScript SDK. The arguments are the SDK's directory and the provider's URL.
import { createRequire } from 'node:module'

const [sdk, provider] = process.argv.slice(2)
const pawl = createRequire(`${sdk}/package.json`)('./dist/esm/index.js')

function newStep(name, options) {
  return pawl.step(`typescript_${name}`, options, async ({ order }) => {
    const { idempotencyKey: key, compensatedKey: undoes } = pawl.attempt()
    const body = new globalThis.URLSearchParams({ order, key, undoes })
    const response = await globalThis.fetch(`${provider}/${name}`, { method: 'POST', body })
    if (!response.ok) throw new Error(await response.text())
    return response.text()
  })
}

const release = newStep('release', { retries: 1 })
const reserve = newStep('reserve', { compensation: release })
const charge = newStep('charge', { retries: 0 })
const ship = newStep('ship', { retries: 1 })
const payment = pawl.durableFn('typescript_payment', (input) => charge(input))

async function dispatch(state, input) {
  state.shipments++
  return `${await ship(input)} ${state.shipments}`
}
const parcel = pawl.entity('typescript_parcel', { shipments: 0 }, { dispatch }, { rules: '0.6' })

pawl.durableFn('typescript_checkout', async (input) => {
  await reserve(input)
  const receipt = await payment.options({ key: input.order })(input)
  await pawl.waitFor('packed')
  return `${receipt} ${await parcel(input.order).dispatch(input)}`
})

pawl.durableFn('typescript_renewal', async (input) => {
  try {
    return await charge.options({ onError: 'raise' })(input)
  } catch (error) {
    if (!(error instanceof pawl.StepFailed)) throw error
    return pawl.continueWith(input)
  }
})

await pawl.serve()
