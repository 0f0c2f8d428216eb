// Serves a three-step function, runs a fixed number of executions, and checks their results.
// Usage: main.mjs SDK_DIRECTORY ADDRESS IN_FLIGHT EXECUTIONS. It must run with every SDK since release 0.3.0.
// The function is classic, unless the environment variable FORWARD_ONLY is set.
import { createRequire } from 'node:module'
import { pathToFileURL } from 'node:url'

const [sdk, address] = process.argv.slice(2)
const [inFlight, executions] = process.argv.slice(4).map(Number)
const pawl = await import(pathToFileURL(`${sdk}/dist/esm/index.js`))

const width = 248 // makes the JSON of a payload 256 bytes long

// A step drops the first character and appends its name, so a result shows which steps ran.
const steps = ['a', 'b', 'c'].map((name) => pawl.step(name, async ({ p }) => ({ p: p.slice(1) + name })))

async function body(payload) {
  for (const step of steps) payload = await step(payload)
  return payload
}

// The SDK derives an input schema only from Zod, which is among its development dependencies.
function declareForwardOnly() {
  const { z } = createRequire(pathToFileURL(`${sdk}/package.json`))('zod')
  return pawl.durableFn('chain', { input: z.object({ p: z.string() }) }, body)
}

const chain = process.env.FORWARD_ONLY ? declareForwardOnly() : pawl.fn('chain', body)

// The default lease can expire under valgrind.
await new pawl.Worker({ address, leaseTime: '5 minutes' }).ready
const client = new pawl.Client({ address })

async function call(first) {
  for (let n = first; n < executions; n += inFlight) {
    const p = String(n).padStart(width, '0')
    const result = await client.run(chain, { p })
    const expected = p.slice(3) + 'abc'
    if (result.p !== expected) throw new Error(`wrong result ${JSON.stringify(result)}, expected ${expected}`)
  }
}

await Promise.all(Array.from({ length: inFlight }, (_, caller) => call(caller)))
process.exit(0)
