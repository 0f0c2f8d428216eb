import assert from 'node:assert/strict'
import { test } from 'node:test'
import { testKit } from '@pawlhq/sdk/testing'
import { resize, resizeAll } from './album.js'

const images = Array.from({ length: 25 }, (_, i) => `${i}.jpg`)

test('the results have the order of the images', async (t) => {
  const kit = await testKit(t)
  assert.deepEqual(
    await kit.run(resizeAll, { images }),
    images.map((image) => `thumbnails/${image}`),
  )
})

test('only ten images are started while the storage is down', async (t) => {
  const kit = await testKit(t)
  const calls = kit.mock(resize, () => Promise.reject('the storage is down'))
  await kit.start(resizeAll, { images })
  await kit.advance(0)
  assert.deepEqual(new Set(calls), new Set(images.slice(0, 10)))
})
