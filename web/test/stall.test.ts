import { runFunction, startFunction } from './function-worker'
import { accessibilityProblems, act, badge, button, expect, link, row, test } from './rig'

test('an operator finds a stalled function, forces its end, and repeats its failed refund', async ({ page, pawl }) => {
  const id = await startFunction(pawl, 'billing')
  await runFunction(pawl, 'billing', {
    advance: {
      protocol: 2,
      calls: [
        { kind: 'CALL_KIND_COMPENSATION', ref: 'compensate.refund', name: 'refund', input: '{"cents":100}' },
        { kind: 'CALL_KIND_STEP', ref: 'debit', name: 'debit' },
      ],
      suspend: {},
    },
  })
  await pawl.work('debit')
  const stall = { fail: { reason: 'division by zero' } }
  await runFunction(
    pawl,
    'billing',
    { advance: { protocol: 2, partial: true, notes: [{ ref: 'debit', kind: 'CHANGED_ARGUMENTS' }] } },
    stall,
  )

  await page.goto('/')
  await link(page, 'Stalled 1').click()
  await expect(page.locator('[data-row]')).toHaveText([
    /Retrying.*billing.*Stalled in the function’s code: division by zero/,
  ])
  await row(page, 'billing').getByRole('link').click()
  const notice = (text: string) => page.locator('.notice').filter({ hasText: text })
  await expect(notice('No worker is polling')).toContainText('serve()')
  await expect(badge(page)).toHaveText(['Running', 'Stalled'])
  await expect(notice('other arguments')).toContainText('debit')
  await expect(row(page, 'compensate.refund')).toContainText('Registered')

  await act(page, 'Cancel', {}, 'These compensations will run:refund')
  await act(page, 'Cancel again')
  await expect(row(page, '$cancel')).toHaveCount(2)
  await act(page, 'Force cancel')
  await runFunction(pawl, 'billing', stall)
  await pawl.call('Task.Fail', { ...(await pawl.lease('refund')), reason: 'account closed', terminal: true })
  await expect(badge(page)).toHaveText(['Terminated'])
  await expect(notice('1 compensation failed')).toContainText(/refund: account closed.*Idempotency key/)
  await expect(notice('may have taken effect')).toContainText('debit')
  expect(await accessibilityProblems(page)).toEqual([])

  await page.goto('/')
  await expect(link(page, 'Stalled 0')).toBeVisible()
  await notice('Compensations failed').getByRole('link').click()
  await expect(row(page, 'billing')).toContainText('Not undone')
  await page.goto(`/executions/${id}`)
  await button(page, 'Compensate').click()
  await expect(page.getByRole('dialog')).toContainText(/"cents":100.*idempotency key.*account closed/)
  await page.getByRole('dialog').getByLabel('1. refund').selectOption('Run')
  await expect(page.getByRole('dialog')).toContainText('This runs 1 compensation')
  await button(page.getByRole('dialog'), 'Compensate').click()
  await pawl.work('refund')
  await expect(notice('Compensations have run')).toBeVisible()
  await expect(button(page, 'Compensate')).toHaveCount(0)
})

test('an operator runs one compensation, dismisses another, and leaves the third', async ({ page, pawl }) => {
  const id = await startFunction(pawl, 'membership')
  const calls = [1, 2, 3].map((month) => ({
    kind: 'CALL_KIND_COMPENSATION' as const,
    ref: `compensate.repay__${month}`,
    name: 'repay',
    input: JSON.stringify({ month }),
  }))
  await runFunction(pawl, 'membership', { advance: { protocol: 2, calls, continue: { input: '{}' } } })
  await pawl.call('Execution.Terminate', { executionId: id })
  await page.goto(`/executions/${id}`)
  await button(page, 'Compensate').click()
  const dialog = page.getByRole('dialog')
  await expect(dialog.locator('select:invalid')).toHaveCount(1)
  await dialog.getByLabel('{"month":2}').selectOption('Run')
  await dialog.getByLabel('{"month":1}').selectOption('Dismiss')
  await expect(dialog).toContainText('This runs 1 compensation, and permanently dismisses 1')
  expect(await accessibilityProblems(page)).toEqual([])
  await button(dialog, 'Compensate').click()
  await pawl.work('repay')
  await expect(badge(page)).toHaveText(['Terminated'])
  await expect(page.getByText('dismissed 1 compensation: 1 (repay)')).toBeVisible()
  const { compensations } = await pawl.call('Execution.Get', { executionId: id, compensations: true })
  expect(compensations?.map(({ input }) => input)).toEqual(['{"month":3}'])
})

test('a step without a document has a page with the defaults of steps', async ({ page, pawl, expected }) => {
  expected.push(/status of 404/)
  const id = await startFunction(pawl, 'crate')
  await runFunction(pawl, 'crate', {
    advance: { protocol: 2, calls: [{ kind: 'CALL_KIND_STEP', ref: 'wrap', name: 'wrap' }], suspend: {} },
  })
  await page.goto(`/executions/${id}?task=${id.slice(0, -1)}2`)
  await link(page, 'Retries and timeouts').click()
  const asStep = page.getByRole('group', { name: 'As a step in code' })
  await expect(asStep).toContainText(/5 retries, exponential backoff from 1 s to 1 min.*Response timeout10 s/)
  await expect(page.getByRole('alert')).toHaveCount(0)
  await act(page, 'New task type', { Document: '{"name": "wrap", "retryCount": 2, "timeoutSeconds": 30}' })
  await expect(asStep).toContainText(/2 retries, exponential backoff from 1 s.*The task is retried/)

  await page.goto('/task-types/crate.v1')
  await expect(page.getByRole('group', { name: 'As a function' })).toContainText('Unlimited retries')
  await page.goto('/queues/crate.v1')
  await expect(page.locator('main')).toContainText('serve()')
  await expect(page.locator('main')).not.toContainText('worker run')
})

test('the cancel dialog admits that it cannot list the compensations of earlier rounds', async ({ page, pawl }) => {
  const id = await startFunction(pawl, 'lease')
  await page.goto(`/executions/${id}`)
  await button(page, 'Cancel').click()
  const dialog = page.getByRole('dialog')
  await expect(dialog).toContainText('No compensation will run')
  const calls = [{ kind: 'CALL_KIND_COMPENSATION' as const, ref: 'compensate.repay', name: 'repay' }]
  await runFunction(pawl, 'lease', {
    advance: { protocol: 2, calls, continue: { input: '{}', compensations: 'KEEP' } },
  })
  await expect(dialog).toContainText(/Compensations may run.*earlier rounds/)
})
