import type { Page, Route } from '@playwright/test'
import { accessibilityProblems, button, expect, flow, type Pawl, step, test } from './rig'

async function startMany(pawl: Pawl, name: string, n: number) {
  await pawl.apply(flow(name, [step('gate', { type: 'WAIT' })]))
  for (let started = 0; started < n; started += 50)
    await Promise.all(Array.from({ length: 50 }, () => pawl.start(name)))
}

const countOf = async (pawl: Pawl, query: string) =>
  Number((await pawl.call('Execution.List', { query, count: true, limit: 1 })).total ?? 0)

async function openAction(page: Page, query: string, operation: string) {
  await page.goto(`/executions?query=${query}`)
  await page.getByLabel('Select all matches').check()
  await button(page, operation).click()
  return page.getByRole('dialog')
}

/** Holds the next bulk request that is not a dry run, and lets the test answer it. */
const holdChange = (page: Page) =>
  new Promise<Route>((resolve) => {
    let held = false
    void page.route('**/Bulk', (route) => {
      if (held || route.request().postDataJSON().dryRun) return route.fallback()
      held = true
      resolve(route)
    })
  })

test('a bulk action reads any number of pages, and ignores later executions', async ({ page, pawl }) => {
  await startMany(pawl, 'firkin', 150)
  // Short pages stand for a large selection. Another execution starts before each page after the first.
  let pages = 0
  await page.route('**/pawl.api.v1.ExecutionService/List', async (route) => {
    const request = route.request().postDataJSON()
    if (request.limit !== 1000) return route.fallback()
    if (pages++) await pawl.start('firkin')
    await route.continue({ postData: { ...request, limit: 10 } })
  })
  const dialog = await openAction(page, 'workflowType=firkin', 'Terminate')
  await button(dialog, 'Terminate 150 executions').click()
  await expect(dialog).toContainText('Applied to 150 executions')
  expect(await countOf(pawl, 'workflowType = firkin AND status = RUNNING')).toBe(pages - 1)
})

test('a bulk action shows its progress, and continues after a stop or a lost response', async ({
  page,
  pawl,
  expected,
}) => {
  expected.push(/ERR_FAILED/)
  await startMany(pawl, 'pallet', 1050)
  const dialog = await openAction(page, 'workflowType=pallet', 'Pause')
  const first = holdChange(page)
  await button(dialog, 'Pause 1,050 executions').click()
  await expect(dialog.getByRole('progressbar', { name: 'Processed 0 of 1,050 executions' })).toBeVisible()
  expect(await accessibilityProblems(page)).toEqual([])
  await (await first).fetch()
  await (await first).abort()
  await expect(dialog).toContainText(/outcome is unknown for 1,000 executions.*Stopped with 50 executions left/)

  const repeated = holdChange(page)
  await button(dialog, 'Continue').click()
  await button(dialog, 'Stop').click()
  await (await repeated).continue()
  await expect(dialog).toContainText(/Applied to 1,000 executions.*Stopped with 50 executions left/)
  await expect(dialog).not.toContainText('unknown')
  expect(await countOf(pawl, 'workflowType = pallet AND status = PAUSED')).toBe(1000)

  await button(dialog, 'Continue').click()
  await expect(dialog).toContainText('Applied to 1,050 executions')
})

test('a bulk retry accepts an execution that has completed since the dry run', async ({ page, pawl }) => {
  await pawl.apply(flow('barrel', [step('gate', { type: 'WAIT' })]))
  const ids = await Promise.all([pawl.start('barrel'), pawl.start('barrel')])
  for (const executionId of ids) await pawl.call('Execution.Terminate', { executionId })
  const dialog = await openAction(page, 'workflowType=barrel', 'Retry')
  await expect(button(dialog, 'Retry 2 executions')).toBeEnabled()
  await pawl.call('Execution.Retry', { executionId: ids[0] })
  await pawl.call('Execution.Signal', { executionId: ids[0] })
  await button(dialog, 'Retry 2 executions').click()
  await expect(dialog).toContainText(/Applied to 1 execution.*No retry is needed for 1 execution/)
  await expect(dialog).not.toContainText('Rejected')
})
