// Measures the three-step function on Pawl.
import * as pawl from '@pawlhq/sdk'
import { measure, settings, step, type Payload } from './load.js'

const steps = ['a', 'b', 'c'].map((mark) => pawl.step(mark, (payload: Payload) => step(payload, mark)))

const chain = pawl.durableFn('chain', async (payload: Payload) => {
  for (const durableStep of steps) payload = await durableStep(payload)
  return payload
})

const { address } = settings
await new pawl.Worker({ address }).ready
const client = new pawl.Client({ address })
await measure((payload) => client.run(chain, payload))
