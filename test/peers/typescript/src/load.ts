// The load generator that the three TypeScript programs share. It matches go/load.

export interface Payload {
  p: string
}

interface Settings {
  address: string
  admin: string
  endpoint: string
  in_flight: number
  warm_up: number
  seconds: number
}

export const settings = JSON.parse(process.argv[2] ?? '') as Settings

const width = 248 // makes the JSON of a payload 256 bytes long

/** Drops the first character and appends mark, so the result shows which steps ran, and in which order. */
export function step(payload: Payload, mark: string): Promise<Payload> {
  return Promise.resolve({ p: payload.p.slice(1) + mark })
}

/** Keeps the configured number of executions in flight, prints the result, and exits. */
export async function measure(execute: (payload: Payload) => Promise<Payload>): Promise<void> {
  let count = 0
  async function one(): Promise<void> {
    const p = String(++count).padStart(width, '0')
    const result = await execute({ p })
    const expected = p.slice(3) + 'abc'
    if (result.p !== expected) throw new Error(`wrong result ${JSON.stringify(result)}, expected ${expected}`)
  }
  await one()

  const start = performance.now() + settings.warm_up * 1000
  const end = start + settings.seconds * 1000
  const latencies: number[] = []
  let executions = 0 // Each counts with the fraction of its time that lies between start and end.
  async function caller(): Promise<void> {
    for (let began = performance.now(); began < end; began = performance.now()) {
      await one()
      const now = performance.now()
      const inside = Math.min(now, end) - Math.max(began, start)
      if (inside > 0) {
        executions += inside / (now - began)
        latencies.push(now - began)
      }
    }
  }
  await Promise.all(Array.from({ length: settings.in_flight }, caller))

  const p50 = latencies.sort((a, b) => a - b)[latencies.length >> 1]
  const line = JSON.stringify({ per_second: executions / settings.seconds, p50_ms: p50 })
  process.stdout.write(line + '\n', () => process.exit(0))
}
