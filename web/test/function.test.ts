import { accessibilityProblems, act, button, card, expect, link, type Pawl, row, test } from './rig'

test.use({ flags: '--example=true' })

async function startReturn(pawl: Pawl) {
  await expect.poll(() => pawl.call('Definition.Get', { name: 'example_return' }).catch(() => undefined)).toBeTruthy()
  return pawl.start('example_return', { order: 7, item: 'teapot', euros: 34 })
}

test('a function shows its calls and its stream, receives a signal, and is canceled', async ({ page, pawl }) => {
  const badges = page.locator('.page-head .badge')
  await page.goto(`/executions/${await startReturn(pawl)}`)
  await link(page, 'Stream').click()
  await expect(page.getByRole('group', { name: 'Stream of example_reply, attempt 1' })).toContainText(
    /We are sorry that the teapot.*refund 34 euros/s,
  )
  await expect(badges).toHaveText(['Running', 'Suspended'])
  await expect(page.locator('.notice')).toContainText('waiting for the signal "received"')
  await expect(card(page, 'Data')).toContainText(/State.*waiting for the parcel/s)
  await expect(button(page, 'Send message')).toHaveCount(0)
  expect(await accessibilityProblems(page)).toEqual([])

  await link(page, 'Graph').click()
  const top = async (ref: string) => (await row(page, ref).boundingBox())!.y
  expect(await top('example_reply')).toBe(await top('example_pickup'))
  expect(await top('received')).toBeGreaterThan(await top('example_pickup'))
  await act(page, 'Signal', { Name: 'unexpected' })
  await expect(card(page, 'Unread signals')).toContainText('unexpected')
  await act(page, 'Signal', { Payload: '{"damaged": false}' })
  await expect(badges).toHaveText(['Completed'])
  await expect(row(page, 'example_refund')).toContainText('Completed')

  await page.goto(`/executions/${await startReturn(pawl)}`)
  await expect(badges).toHaveText(['Running', 'Suspended'])
  await act(page, 'Cancel', { Reason: 'kept the teapot' })
  await expect(badges).toHaveText(['Canceled'])
  await expect(page.getByText('Set state', { exact: true })).toBeVisible()
  await expect(row(page, 'example_cancel_pickup').last()).toContainText('Compensation')

  await link(page, 'version 1').click()
  await expect(row(card(page, 'Steps'), 'example_refund')).toBeVisible()
  await expect(row(card(page, 'Workers'), 'example_shop').first()).toBeVisible()
  await link(page, 'Definition').click()
  await expect(page.locator('.notice')).toContainText('defined by code')
})

test('a stream resumes after a proxy returns 502', async ({ page, pawl, expected }) => {
  expected.push(/status of 502/)
  await page.route('**/streams/*', (route) => route.fulfill({ status: 502 }))
  await page.goto(`/executions/${await startReturn(pawl)}`)
  await link(page, 'Stream').click()
  await expect(page.locator('.stream .notice')).toContainText('Reconnecting')
  await page.unrouteAll({ behavior: 'wait' })
  await expect(page.locator('.stream')).toContainText(/We are sorry that the teapot.*refund 34 euros/s)
  await expect(page.locator('.stream .notice')).toHaveCount(0)
})

test('a stream that a proxy buffers shows a hint', async ({ page, pawl }) => {
  await page.route('**/streams/*', () => {}) // The request gets no response.
  await page.goto(`/executions/${await startReturn(pawl)}?view=stream`)
  await expect(page.locator('.stream')).toContainText('check that no proxy buffers')
  await page.unroute('**/streams/*')
})
