// Programs of 0.5.0 whose options objects also hold the application's own settings.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as pawl from '@pawlhq/sdk'

const body = async () => 1

for (const key of ['errorMessage', 'messages', 'maskedFields', 'description']) {
  test(`a declaration ignores the property ${key}`, () => {
    const options: object = { [key]: ['card'] }
    assert.doesNotThrow(() => pawl.fn(`function_${key}`, options, body))
    assert.doesNotThrow(() => pawl.step(`step_${key}`, options, body))
  })
}
