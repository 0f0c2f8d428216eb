import assert from 'node:assert/strict'
import { test } from 'node:test'
import { testKit } from '@pawlhq/sdk/testing'
import { approveByLink, mailer } from './link.js'

const purchase = { manager: 'ada', cents: 4200 }
const post = async (url: string) => (await fetch(url, { method: 'POST' })).status

test('the first valid answer decides, and a link expires after three days', async (t) => {
  let links: string[] = []
  const kit = await testKit(t, { resources: [mailer.provide((_, text) => (links = text.match(/http\S+/g) ?? []))] })

  const execution = await kit.start(approveByLink, purchase)
  await kit.advance('1 day')
  const [yes, no] = links
  assert.match(await (await fetch(no)).text(), /<button/) // Opening a link changes nothing.
  assert.equal(await post(yes.replace('=approve', '=maybe')), 400)
  assert.equal(await post(yes), 204)
  assert.equal(await post(no), 409)
  assert.equal(await execution.result(), 'approved')

  assert.equal(await kit.run(approveByLink, purchase), 'expired')
  assert.equal(await post(links[0]), 410)
})
