// Tests steps with the option readOnly, and the errors that a keyed call receives from an earlier execution.
import assert from 'node:assert/strict'
import { after, test } from 'node:test'
import * as pawl from '../dist/esm/index.js'
import { testKit } from '../dist/esm/testing.js'
import { Story } from './story.js'
import { recorder, work } from './support.js'

const kit = await testKit(undefined, { serve: [], logger: recorder() })
after(() => kit.close())

/** Each function returns the step that a worker serves, and a function that calls it. */
const reads: Record<string, (name: string, readOnly: boolean) => [pawl.Declaration, () => Promise<unknown>]> = {
  own(name, readOnly) {
    const step = pawl.step(name, { readOnly }, () => 'account')
    return [step, step]
  },
  remote: (name, readOnly) => [pawl.step(name, () => 'account'), pawl.remoteStep<void>(name, { readOnly })],
  inline(name, readOnly) {
    const step = pawl.inlineStep<string>(name, { readOnly })
    return [step, () => step(() => 'account')]
  },
}

/** Declares a batch whose keyed children read an account and then pay it. The bank refuses seller b. */
function declareBatch(name: string, [step, lookUp]: [pawl.Declaration, () => Promise<unknown>]) {
  const refused = new Set(['b'])
  const paid: string[] = []
  const errors: pawl.StepFailed[] = []
  const transfer = pawl.step(`${name}_transfer`, (seller: string) => {
    if (refused.has(seller)) throw new pawl.Terminal('declined')
    paid.push(seller)
  })
  const settle = pawl.durableFn(`${name}_settle`, (seller: string) => lookUp().then(() => transfer(seller)))
  const batch = pawl.durableFn(name, async () => {
    const unpaid = []
    for (const seller of ['a', 'b']) {
      try {
        await settle.options({ key: `march/${seller}` })(seller)
      } catch (error) {
        if (!(error instanceof pawl.StepFailed)) throw error
        errors.push(error)
        unpaid.push(seller)
      }
    }
    await pawl.sleep('1m')
    return unpaid
  })
  return { batch, refused, paid, errors, serve: [batch, settle, transfer, step] }
}

for (const [kind, declareRead] of Object.entries(reads)) {
  test(`a refused item runs again if it has only called a read-only ${kind} step`, async (t) => {
    const { batch, refused, paid, serve } = declareBatch(kind, declareRead(`${kind}_look_up`, true))
    await work(t, { serve }).ready
    assert.deepEqual(await kit.run(batch, undefined), ['b'])
    refused.clear()
    assert.deepEqual([await kit.run(batch, undefined), paid], [[], ['a', 'b']])
  })
}

test('an item gets the earlier error until an operator confirms that its read had no effect', async (t) => {
  const lookUp = pawl.step('undeclared_read', () => 'account')
  const { batch, refused, paid, errors, serve } = declareBatch('blocked', [lookUp, lookUp])
  const logger = recorder()
  const warnings = () => logger.lines.filter((line) => line.includes('undeclared_read'))
  await work(t, { serve, logger }).ready
  await kit.run(batch, undefined)
  refused.clear()
  const [first] = errors.splice(0)
  assert.deepEqual([first?.earlierError, warnings()], ['', []])
  assert.deepEqual(await kit.run(batch, undefined), ['b'])
  assert.match(errors[0]?.earlierError ?? '', /undeclared_read/)
  assert.ok(!Object.hasOwn(errors[0] ?? {}, 'earlierError'))
  assert.deepEqual([String(errors[0]), { ...errors[0] }, warnings().length], [String(first), { ...first }, 1])

  const child = await kit.client.find(pawl.remoteFn('blocked_settle'), 'march/b')
  await assert.rejects(child.resolve('undeclared_read', 'not-happened'), pawl.PawlError)
  await child.resolve('undeclared_read', 'not-happened', { confirmed: true })
  assert.deepEqual([await kit.run(batch, undefined), paid], [[], ['a', 'b']])
})

for (const readOnly of [true, false]) {
  test(`a polling loop ${readOnly ? 'continues' : 'names readOnly'} after an outage`, async (t) => {
    let outages = 2
    const status = pawl.step(`status_${readOnly}`, { readOnly, retries: 0 }, () => {
      if (outages-- > 0) throw new Error('the carrier is down')
      return 'delivered'
    })
    const track = pawl.durableFn(`track_${readOnly}`, async () => {
      for (;;) {
        try {
          return await status.options({ onError: 'raise' })()
        } catch (error) {
          if (!(error instanceof pawl.StepFailed)) throw error
        }
        await pawl.sleep('1m')
      }
    })
    await work(t, { serve: [track, status] }).ready
    if (readOnly) assert.equal(await kit.run(track, undefined), 'delivered')
    else await assert.rejects(kit.run(track, undefined), /only reads, declare it with \{ readOnly: true \}/)
  })
}

const read = pawl.step('r', { readOnly: true }, (value: number) => value)

test('only a forward-only function repeats a read that has lost a race', async () => {
  const body = () =>
    pawl
      .race(
        () => read(1),
        () => pawl.sleep('1s'),
      )
      .then(() => read(1))
  const forwardOnly = Object.assign(new Story(body), { options: { rules: '0.6' } })
  await forwardOnly.replay()
  assert.equal(await forwardOnly.end(['sleep', null]), 'r__2 -r')
  const classic = Object.assign(new Story(body), { options: { strict: true } })
  await classic.replay()
  assert.equal(classic.last.calls[0]?.readOnly, undefined)
  assert.match(await classic.end(['sleep', null]), /is unknown.*separate work$/)
})

test('a read stays strict', async () => {
  const story = Object.assign(new Story(() => read(1)), { options: { rules: '0.6' } })
  await story.replay()
  assert.match(await story.replay(() => read(2)), /other arguments/)
})

test('a read cannot have a compensation', () => {
  const options = { readOnly: true, compensation: pawl.step('undo', () => {}) }
  assert.throws(() => pawl.step('own', options, () => {}), /no effect to undo/)
  assert.throws(() => pawl.remoteStep('remote', options), /no effect to undo/)
  assert.throws(() => pawl.inlineStep('inline', options), /no effect to undo/)
})
