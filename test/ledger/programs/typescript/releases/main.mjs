// Hosts the TypeScript workers of the ledger family releases. test/ledger/releases/README.md specifies the protocol.
import { createInterface } from 'node:readline'
import * as pawl from '../../../../../sdk/typescript/dist/esm/index.js'
import { Program } from './program.mjs'

/** @type {Map<string, pawl.Worker>} */
const running = new Map()

createInterface({ input: process.stdin }).on('line', async (line) => {
  const { worker: name, address, build, bank, release } = JSON.parse(line)
  if (release) {
    const serve = new Program(bank, release).declare()
    // The test limits the wait for a shutdown, so the drain timeout must not expire first.
    running.set(name, new pawl.Worker({ name, address, build, serve, drainTimeout: '1h', hooks: { keepMillis: 0 } }))
  } else {
    await running.get(name).stop()
    running.delete(name)
  }
})
