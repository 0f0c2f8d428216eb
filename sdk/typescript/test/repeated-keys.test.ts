// Repeats idempotency keys on a real server.
import assert from 'node:assert/strict'
import { after, test } from 'node:test'
import { z } from 'zod'
import * as pawl from '../dist/esm/index.js'
import { testKit } from '../dist/esm/testing.js'
import { recorder } from './support.js'

const strictEcho = pawl.fn('strict_echo', { strict: true }, (n: number) => n)
const lenientEcho = pawl.fn('lenient_echo', { input: z.number() }, (n) => n)
let losesResponse = false
const collect = pawl.step('collect', { retries: 0 }, () => {
  if (!losesResponse) return
  losesResponse = false
  throw new Error('no response')
})
const dunning = pawl.fn(
  'dunning',
  { strict: true },
  async ({ round, answered }: { round: number; answered: boolean }): Promise<number> => {
    if (round > 0) return round
    const charge = () => collect.options({ key: 'invoice' })()
    await charge().catch(() => (answered ? charge() : undefined))
    return pawl.continueWith({ round: 1, answered })
  },
)
const keyed = { key: 'k', ifExists: 'return-existing' } as const
const logger = recorder()
const kit = await testKit(undefined, { logger })
after(() => kit.close())

test('a strict function refuses another input before it has run', async () => {
  await kit.run(strictEcho, 0)
  const first = await kit.client.start(strictEcho, 1, { ...keyed, delay: '1h' })
  await assert.rejects(kit.client.start(strictEcho, 2, keyed), { code: 'already_exists' })
  await first.terminate()
})

test('a rejected input leaves its key unused, and an ignored one is logged', async (t) => {
  await kit.run(lenientEcho, 0)
  await assert.rejects(kit.client.run('lenient_echo', { result: 'one' }, keyed), /input/)
  const warn = t.mock.method(console, 'warn', () => undefined)
  assert.equal(await kit.client.run(lenientEcho, 1, keyed), 1)
  assert.equal(await kit.client.run(lenientEcho, 2, keyed), 1)
  assert.match(String(warn.mock.calls[0]?.arguments[0]), /the input was ignored/)
})

test('a continuation logs a warning only while an outcome is unknown', async () => {
  for (const answered of [true, false]) {
    losesResponse = true
    assert.equal(await kit.run(dunning, { round: 0, answered }), 1)
    assert.equal(logger.lines.join().includes('the outcome of collect is unknown'), !answered)
  }
})
