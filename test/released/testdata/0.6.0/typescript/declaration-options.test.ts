// Programs of 0.6.0 that rely on the checks of declaration options.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as pawl from '@pawlhq/sdk'

const body = async () => 1

test('known options cause no warning', (t) => {
  const warn = t.mock.method(process, 'emitWarning', () => {})
  pawl.fn('ordered', { messageOrder: 'code' }, body)
  pawl.step('common', { shared: true }, body)
  pawl.fn('masked', { rules: '0.6', maskedFields: ['card'] } as object, body)
  assert.equal(warn.mock.callCount(), 0)
})

test('misspelled and unsupported options are refused', () => {
  assert.throws(() => pawl.step('s', { retry: 0 } as object, body), /not a valid option/)
  assert.throws(() => pawl.durableFn('f', { messageorder: 'code' } as object, body), /not a valid option/)
  assert.throws(() => pawl.fn('f', { timeLimit: '1h' } as object, body), /needs a forward-only function/)
  assert.throws(() => pawl.fn('f', { strict: true, maskedFields: [] } as object, body), /needs a forward-only function/)
})
