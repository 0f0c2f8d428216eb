// Fake services for the manual's snippets.
const charges = new Map<string | undefined, number>()

/** Deduplicates charges by idempotency key. */
export const bank = {
  charge: (cents: number, key: string) => void charges.set(key, cents),
  refundIfCharged: (key?: string) => void charges.delete(key),
  total: () => [...charges.values()].reduce((a, b) => a + b, 0),
  reset: () => charges.clear(),
}

/** Fails once at page 2. */
export const warehouse = {
  requests: [] as number[],
  copy(page: number): Promise<void> {
    return this.requests.push(page) === 3
      ? Promise.reject(new Error('the warehouse is unavailable'))
      : Promise.resolve()
  },
}

export class Catalog {
  constructor(private readonly prices: Record<string, number>) {}

  price(item: string): number {
    return this.prices[item]
  }
}

export const locks = new Set<string>()
export const reported: string[] = []
export const report = (error: unknown, tenant?: string) => reported.push(`${tenant}: ${String(error)}`)

/** Simulates a reviewer who approves before the function waits. */
export const sendLink = (url: string) =>
  fetch(url, { method: 'POST', headers: { 'Content-Type': 'application/json' }, body: '{"approved": true}' })

/** Simulates a language model. */
export const complete = (history: string[]) => Promise.resolve(`${history.length} read`)
