// The TypeScript worker and client of the nginx test. program_test.go describes the steps.
import * as pawl from '../../../../sdk/typescript/dist/esm/index.js'

async function record(entry, body = '') {
  await globalThis.fetch(`http://${process.env.LEDGER}/${entry}`, { method: 'POST', body })
}

const book = pawl.step('book_typescript', (entry) => record(entry, pawl.attempt().idempotencyKey))
async function transfer(order) {
  await book(`${order}/debit`)
  await book(`${order}/credit`)
  return order
}
const functions = [pawl.fn('transfer_typescript', transfer), pawl.durableFn('durable_transfer_typescript', transfer)]

const client = new pawl.Client()

async function poll(queue) {
  const { tasks } = await client.api.tasks.poll({ worker: 'typescript', types: [queue], timeoutMillis: 55_000 })
  return tasks.length
}

async function flood() {
  for (let i = 0; i < 275; i++) await client.api.cluster.status()
}

async function runPhase(phase) {
  const prefix = `${phase}/typescript`
  const runTransfer = async (n) =>
    record(`${prefix}/${n}/result`, await functions[n % 2].run(`${prefix}/${n}`, { client }))
  await client.api.cluster.status()
  const held = phase === 'restart' ? 0 : poll(`${phase}_typescript`)
  const early = [0, 1, 2, 3].map(runTransfer)
  if (phase === 'requests') await Promise.all([0, 1, 2, 3].map(flood))
  await record(`${prefix}/ready`)
  await Promise.all([...early, ...[4, 5, 6, 7].map(runTransfer)])
  await record(`${prefix}/polled`, String(await held))
}

const serving = pawl.serve({ concurrency: 16 })
for (const phase of ['requests', 'reload', 'restart']) {
  await record(`${phase}/typescript/begin`)
  await runPhase(phase)
}
await serving
