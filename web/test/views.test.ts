import { act, badge, button, card, expect, flow, link, row, step, test } from './rig'

test('a graph has arrows and icons, and fits the view on request', async ({ page, pawl }) => {
  const steps = Array.from({ length: 30 }, (_, i) => step(`tax${i}`))
  await pawl.apply(flow('tall', [...steps, step('rest', { type: 'WAIT' })]), flow('nine', steps.slice(0, 9)))
  await page.goto('/definitions/nine')
  await expect(row(page, 'tax8')).toBeInViewport({ ratio: 1 })
  await expect(row(page, 'tax0').locator('text')).toHaveText(['tax0', 'Worker task'])
  await expect(page.locator('.arrows')).toHaveAttribute('d', /^(M[^M]+){8}$/)

  await page.goto('/definitions/tall')
  await button(page, 'Fit to view').click()
  for (const ref of ['tax0', 'rest']) await expect(row(page, ref)).toBeInViewport()
  const icon = (ref: string) => row(page, ref).locator('.kind').getAttribute('d')
  expect(await icon('rest')).not.toBe(await icon('tax0'))
})

test('a large payload opens as a searchable tree, and control characters have no effect', async ({ page, pawl }) => {
  await pawl.apply({ name: 'scan', retryCount: 0 }, flow('upload', [step('scan')]))
  const items = Array.from({ length: 20_000 }, (_, i) => ({ sku: `sku-${i}` }))
  const id = await pawl.start('upload', { file: 'abc\u202Efdp.exe', items })
  await pawl.work('scan', '\x1b[31minfected\x1b[0m')
  await page.goto(`/executions/${id}`)
  await expect(page.getByRole('alert')).toHaveText('Step scan failed: infected')
  const input = page.getByRole('group', { name: 'Input' })
  await expect(input).toContainText('"abc\\u202efdp.exe"')
  await input.getByText('20,000 items').click()
  await expect(input.locator('details details')).toHaveCount(100)
  await input.getByLabel('Search keys and values').fill('SKU-19999')
  await expect(input.locator('li')).toHaveText(['items[19999].sku: "sku-19999"'])
  await button(input, 'Text').click()
  expect((await input.locator('pre').innerText()).length).toBeLessThan(21_000)
})

test('lists have filters, and show descriptions, counts and retry policies', async ({ page, pawl }) => {
  await pawl.apply(
    { name: 'sms', retryCount: 5, retryLogic: 'EXPONENTIAL_BACKOFF', retryDelaySeconds: 2 },
    { name: 'plain' },
    flow('notify', [step('sms')], { description: 'Sends a text message' }),
    flow('other', [step('plain')]),
  )
  await Promise.all(['notify', 'notify', 'other'].map((name) => pawl.start(name)))
  for (const [path, filter, shown] of [
    ['/definitions', 'NOTI', /2Sends a text message/],
    ['/task-types', 'sms', /5 retries, exponential backoff from 2 s/],
    ['/task-types', 'plain', /3 retries, fixed delay of 1 min/],
    ['/queues', 'sms', /No worker/],
  ] as const) {
    await page.goto(path)
    await page.getByLabel('Filter').pressSequentially(filter)
    await expect(page.locator('[data-row]')).toHaveText([shown])
    await expect(page).toHaveURL(`${path}?filter=${filter}`)
  }
  await pawl.lease('sms')
  await link(page, 'Workers').click()
  await expect(row(page, 'sms-worker')).toBeVisible()
})

test('the waterfall shows whole step names and retry delays', async ({ page, pawl }) => {
  await pawl.apply(
    { name: 'flaky', retryCount: 1, retryDelaySeconds: 300 },
    flow('delays', [step('fulfilment', { type: 'PULL_WORKFLOW_MESSAGES' }), step('flaky')]),
  )
  const executionId = await pawl.start('delays')
  await pawl.call('Execution.PushMessage', { executionId, body: '{}' })
  await pawl.work('flaky', 'down')
  await page.goto(`/executions/${executionId}`)
  await expect(row(page, 'flaky').locator('.delayed')).toBeVisible()
  expect(await link(page, 'fulfilment').evaluate((a) => a.scrollWidth - a.clientWidth)).toBe(0)
})

test('a phone shows the current page in the menu, and every column of a list', async ({ page, pawl }) => {
  await pawl.apply({ name: 'pay', retryCount: 0 }, flow('mobile', [step('pay')]))
  await pawl.start('mobile')
  await pawl.work('pay', 'the card was declined')
  await page.setViewportSize({ width: 390, height: 800 })
  await page.goto('/cluster')
  await button(page, 'Menu: Cluster').click()
  await link(page, 'Executions').click()
  await expect(button(page, 'Menu: Executions')).toHaveAttribute('aria-expanded', 'false')
  await expect(row(page, 'mobile').getByText('the card was declined')).toBeInViewport({ ratio: 1 })
})

test('a message is sent, and stays visible until a step reads it', async ({ page, pawl }) => {
  await pawl.apply(flow('callback', [step('prepare'), step('receive', { type: 'PULL_WORKFLOW_MESSAGES' })]))
  await page.goto(`/executions/${await pawl.start('callback')}`)
  await act(page, 'Send message', { Message: '{"paid": 9007199254740993}' })
  await expect(card(page, 'Unread messages')).toContainText('9007199254740993')
  await pawl.work('prepare')
  await expect(badge(page)).toHaveText('Completed')
  await expect(card(page, 'Unread messages')).toBeHidden()
})

test('a failure workflow is linked both ways, and a retry after it needs confirmation', async ({ page, pawl }) => {
  await pawl.apply(
    { name: 'deliver', retryCount: 0 },
    flow('refund', [step('back', { type: 'NOOP' })]),
    flow('saga', [step('deliver')], { failureWorkflow: 'refund' }),
  )
  const id = await pawl.start('saga')
  await pawl.work('deliver', 'no courier')
  await page.goto(`/executions/${id}`)
  await page.getByRole('link', { name: /^refund / }).click()
  await expect(page.locator('h1')).toHaveText('refund')
  await page.getByRole('link', { name: /^saga / }).click()
  const dialog = page.getByRole('dialog')
  await button(page, 'Retry').click()
  await button(dialog, 'Retry').click()
  await expect(dialog.locator('input:user-invalid')).toBeFocused()
  expect((await pawl.execution(id)).status).toBe('FAILED')
  await dialog.getByLabel('Run it again').check()
  await button(dialog, 'Retry').click()
  await expect(badge(page)).toHaveText('Running')

  await pawl.work('deliver', 'still no courier')
  await page.goto('/executions?query=workflowType=saga')
  await page.getByLabel('Select all matches').check()
  await button(page, 'Retry').click()
  await expect(dialog).toContainText('The failure workflow has already run for 1 execution')
  await expect(button(dialog, 'Retry 0 executions')).toBeDisabled()
  await dialog.getByLabel('Include executions').check()
  await button(dialog, 'Retry 1 execution').click()
  await expect(dialog).toContainText('Applied to 1 execution')
})

test('the cluster page warns about missing history', async ({ page }) => {
  await page.goto('/cluster')
  await expect(row(page, 'this node')).toContainText('Complete')
  // pawl dev cannot lose a disk, so the test changes the state in the real response.
  for (const [state, health] of [
    ['unavailable', 'Degraded'],
    ['lost', 'History lost'],
  ]) {
    await page.route('**/Status', async (route) => {
      const json = await (await route.fetch()).json()
      json.members[0].history = { state, extent: '12 executions' }
      await route.fulfill({ json })
    })
    await expect(page.locator('.notice').first()).toContainText(`archived history is ${state}. Missing: 12 executions`)
    await expect(badge(page)).toHaveText(health)
  }
  await page.unrouteAll({ behavior: 'ignoreErrors' })
})
