import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as v from 'valibot'
import { z } from 'zod'
import { type Duration, toMillis } from '../dist/esm/duration.js'
import { parse, stringify } from '../dist/esm/json.js'
import { decode, digest, encode } from '../dist/esm/payload.js'
import { Nodes } from '../dist/esm/rpc/nodes.js'
import { resolveSettings } from '../dist/esm/rpc/settings.js'

test('integers beyond 2^53 keep every digit', () => {
  const text = '{"a":[9007199254740993,-18446744073709551617],"safe":9007199254740991,"s":"9007199254740993 \\" 1e18"}'
  const value = { a: [9007199254740993n, -18446744073709551617n], safe: 2 ** 53 - 1, s: '9007199254740993 " 1e18' }
  assert.deepEqual(parse(text), value)
  assert.equal(stringify(value), text)
  assert.deepEqual(parse('{"cents":-9007199254740993}'), { cents: -9007199254740993n })
  assert.deepEqual(parse('[9007199254740993.0, 9.007199254740993e15, 1e18]'), [
    2n ** 53n + 1n,
    2n ** 53n + 1n,
    10n ** 18n,
  ])
  assert.deepEqual(parse('[0.12345678901234567, 6.02e23, 1e3, 1e-18]'), [0.12345678901234566, 6.02e23, 1000, 1e-18])
  assert.throws(() => stringify({ id: 2 ** 53 }), /field id: .* use a bigint or a string/)
})

test('values that JSON would change are rejected with their field', () => {
  const cycle: unknown[] = []
  cycle.push(cycle)
  assert.throws(() => stringify({ a: [0, new Map()] }), /field a.1: a value of type Map is not JSON/)
  assert.throws(() => stringify({ tax: Promise.resolve(1) }), /field tax: .* an await is missing/)
  assert.throws(() => stringify([NaN]), /field 0: NaN is not JSON/)
  assert.throws(() => stringify({ f() {} }), /field f: a function/)
  assert.throws(() => stringify(cycle), /circular/)
  assert.throws(() => encode('é'.repeat(6 << 20)), /at most 10485760/)
  assert.equal(stringify({ a: undefined, at: new Date(0) }), '{"at":"1970-01-01T00:00:00.000Z"}')
})

test('every value survives wrapping', () => {
  for (const value of [null, 5, 'x', [1], {}, { a: 1 }, { result: 1 }, { result: { a: 1 } }, { result: 1, b: 2 }]) {
    assert.deepEqual(decode(encode(value), {}), value)
  }
  assert.equal(encode({ result: 1 }, true), '{"result":1}')
  assert.deepEqual(decode('{"result":1}', { foreign: true }), { result: 1 })
  assert.deepEqual(decode('{"result":1}', { schema: z.object({ result: z.number() }) }), { result: 1 })
  assert.equal(digest('abc'), 0xba7816bf8f01cfean)
})

test('schemas of different libraries name the field', async () => {
  for (const schema of [z.object({ a: z.array(z.number()) }), v.object({ a: v.array(v.number()) })]) {
    assert.throws(() => decode('{"a":["x"]}', { schema }), /field a.0: /)
  }
  const even = z.number().refine(async (n) => n % 2 === 0, 'odd')
  assert.equal(await decode('{"result":2}', { schema: even }), 2)
  await assert.rejects(async () => decode('{"result":3}', { schema: even }), /odd/)
})

test('durations', () => {
  const durations: Duration[] = [0.2, -5, '5ms', '1.1s', '2m', '1 hour', '3 days', '20 milliseconds']
  assert.deepEqual(durations.map(toMillis), [1, 0, 5, 1100, 120_000, 3_600_000, 259_200_000, 20])
  for (const bad of ['soon', '5', '3 months', '1 constructor', NaN, Infinity, undefined]) {
    assert.throws(() => toMillis(bad as Duration), /invalid duration/)
  }
})

test('a token is sent in plain text only to loopback', () => {
  const schemes = (env: NodeJS.ProcessEnv) => new Nodes(resolveSettings({}, env)).all.map((node) => node.scheme)
  const PAWL_ADDR = '127.0.0.1:1, pawl.example.org:1, http://pawl.example.org:2'
  assert.deepEqual(schemes({ PAWL_ADDR, PAWL_TOKEN: 'pawl_x' }), ['http', 'https', 'http'])
  assert.deepEqual(schemes({ PAWL_ADDR, PAWL_TOKEN: 'jointoken' }), ['http', 'http', 'http'])
  assert.deepEqual(schemes({ PAWL_ADDR, PAWL_CA_FILE: 'ca.pem' }), ['https', 'https', 'http'])
  assert.throws(() => schemes({ PAWL_ADDR: 'host:1/api' }), /want host:port/)
})
