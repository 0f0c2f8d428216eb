import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import * as pawl from '../dist/esm/index.js'
import { binary, cluster, temporaryDirectory, work } from './support.js'

interface Card {
  number: string
}

const oldKey = 'AAECAwQFBgcICQoLDA0ODxAREhMUFRYXGBkaGxwdHh8='
const newKey = 'ICEiIyQlJicoKSorLC0uLzAxMjM0NTY3ODk6Ozw9Pj8='
const documented = 'pawl:enc:v1:71f4cec1:ERKKBHSmKELbuTLE5hFgE877tDxIsPjpPGSVOR2GYvGHyuvP24vKW1d-eITlAur3CoU'
const { address, client } = await cluster()

test('encrypted values survive a key rotation', () => {
  const old = new pawl.PayloadKeys(oldKey)
  const rotated = new pawl.PayloadKeys(`\ufeff${newKey}, # 2027\r\n${oldKey}`)
  const card = { number: '4242 4242' }
  assert.deepEqual(rotated.decrypt(documented as pawl.Sealed<Card>), card)
  assert.deepEqual(rotated.decrypt(old.encrypt(card)), card)
  assert.equal(old.decrypt(old.encrypt<pawl.Json>(2n ** 64n)), 2n ** 64n)
  assert.notEqual(old.encrypt(card), old.encrypt(card))
  assert.throws(() => old.decrypt(rotated.encrypt(card)), /unknown payload key [0-9a-f]{8}$/)
})

test('bad payload keys and values are rejected', () => {
  assert.throws(() => new pawl.PayloadKeys('# none'), /no key/)
  assert.throws(() => new pawl.PayloadKeys(oldKey.slice(4)), /key 1 is not 32 bytes/)
  assert.throws(() => new pawl.PayloadKeys(`${oldKey} ${oldKey}`), /same id/)
  const decrypt = (value: unknown) => () => new pawl.PayloadKeys(oldKey).decrypt(value as pawl.Sealed<Card>)
  for (const text of [documented.slice(0, 21), documented + '!', documented.replace('ERKK', 'ERKL')]) {
    assert.throws(decrypt(text), /damaged/)
  }
  for (const value of ['4242', null, { number: '4242' }]) assert.throws(decrypt(value), /unencrypted value/)
})

test('the cluster stores only ciphertext, and the CLI decrypts it', async (t) => {
  const file = join(temporaryDirectory(t), 'payload.key')
  writeFileSync(file, oldKey)
  const keys = pawl.PayloadKeys.read(file)
  const lastDigits = pawl.step('last_digits', (card: pawl.Sealed<Card>) =>
    keys.encrypt(`ends with ${keys.decrypt(card).number.slice(-4)}`),
  )
  const pay = pawl.fn('pay', ({ card }: { card: pawl.Sealed<Card> }) => lastDigits(card))
  await work(t, { address, serve: [lastDigits, pay] }).ready
  const run = await client.start(pay, { card: keys.encrypt({ number: '1111 4242' }) })
  assert.equal(keys.decrypt(await run.result()), 'ends with 4242')
  const get = (...flags: string[]) =>
    execFileSync(binary, ['--address', address, 'execution', 'get', run.id, '-o', 'json', ...flags]).toString()
  assert.doesNotMatch(get(), /1111 4242|ends with/)
  assert.match(get('--payload-key-file', file), /^(?=.*1111 4242)(?=.*ends with 4242)/s)
})
