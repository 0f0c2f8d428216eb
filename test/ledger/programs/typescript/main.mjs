// Serves the programs of the ledger test with the TypeScript SDK.
import { writeSync } from 'node:fs'
import { createInterface } from 'node:readline'
import * as pawl from '../../../../sdk/typescript/dist/esm/index.js'
import { declareAccounts } from './account.mjs'
import { declareInboxes } from './backlog.mjs'
import { allSteps, hostedSteps } from './interpreter.mjs'
import { purseReleases } from './purse.mjs'

const hooks = (eagerReplay) => ({ eagerReplay, keepMillis: eagerReplay ? 0 : 100 })

/** Executes the deployments from standard input, and acknowledges each on file descriptor 3. */
function host() {
  const programs = { ...purseReleases(), inbox: declareInboxes(), account: declareAccounts() }
  const running = {}
  createInterface({ input: process.stdin }).on('line', async (line) => {
    const { domain, workers } = JSON.parse(line)
    await Promise.all((running[domain] ?? []).map((worker) => worker.stop()))
    running[domain] = (workers ?? []).map(
      ({ serves, eager }) =>
        new pawl.Worker({ domain, serve: [...hostedSteps, ...programs[serves]], hooks: hooks(eager) }),
    )
    writeSync(3, `${domain}\n`)
  })
}

/** Serves the same steps in a separate program. A worker without functions could run any step. */
const serveForeign = () => pawl.serve({ concurrency: 1000, serve: [pawl.fn('foreign', async () => {}), ...allSteps] })

if (process.env.LEDGER_HOST) host()
else if (process.env.LEDGER_PROGRAM === 'foreign') await serveForeign()
else await pawl.serve({ concurrency: 1000, leaseTime: 6000, hooks: hooks(process.env.LEDGER_EAGER === 'true') })
