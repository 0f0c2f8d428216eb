// Measures the three-step function on DBOS.
import { DBOS } from '@dbos-inc/dbos-sdk'
import { measure, settings, step, type Payload } from './load.js'

const durableStep = DBOS.registerStep(step, { name: 'step' })

const chain = DBOS.registerWorkflow(
  async (payload: Payload) => {
    for (const mark of 'abc') payload = await durableStep(payload, mark)
    return payload
  },
  { name: 'chain' },
)

DBOS.setConfig({
  name: 'bench',
  systemDatabaseUrl: settings.address,
  systemDatabasePoolSize: 20,
  enableOTLP: false,
  tracingEnabled: false,
  logLevel: 'warn',
})
await DBOS.launch()
await measure(chain)
