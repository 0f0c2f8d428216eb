// The filters of the list of executions, the charts of a function, and the labels that an operator reads first.
import type { Page } from '@playwright/test'
import type { AdvanceReport } from '../src/api/types'
import { runFunction, startFunction } from './function-worker'
import { accessibilityProblems, button, card, expect, flow, link, type Pawl, row, step, test } from './rig'

test.use({ flags: '--example=false --nodes=1' })

const advance = (pawl: Pawl, name: string, report: AdvanceReport) =>
  runFunction(pawl, name, { advance: { protocol: 2, ...report } })

/** Runs a function once for each outcome. */
async function run(pawl: Pawl, name: string, ...outcomes: AdvanceReport[]) {
  for (const outcome of outcomes) {
    await startFunction(pawl, name)
    await advance(pawl, name, outcome)
  }
}

const completed = { return: { output: '{}' } }
const failed = { fail: { reason: 'sold out' } }
const rows = (page: Page) => page.locator('[data-row]')
const chart = (page: Page, name: string) => card(page, 'Activity').getByRole('group', { name })

test('filters stay in the URL, and combine with a search, the status and a bulk action', async ({ page, pawl }) => {
  await run(pawl, 'booking', completed, failed, { fail: { reason: 'no seats' } })
  await run(pawl, 'refund', failed)
  await page.goto('/executions')
  await page.getByLabel('Function or workflow').selectOption('booking')
  await page.getByLabel('Started').selectOption('Last hour')
  await expect(rows(page)).toHaveCount(3)
  await link(page, 'Failed 2').click()
  await page.getByRole('combobox', { name: 'Search' }).fill('def = refund OR reasonForIncompletion = sold')
  await button(page, 'Search').click()
  await page.reload()
  await expect(rows(page)).toHaveText([/booking.*sold out/])
  await expect(page.getByLabel('Function or workflow')).toHaveValue('booking')
  await expect(page.getByLabel('Started')).toHaveValue('1h')
  await expect(link(page, 'Stalled functions')).toHaveAttribute('href', /definition=booking&period=1h/)
  await page.getByLabel('Select all matches').check()
  await button(page, 'Delete').click()
  await expect(button(page.getByRole('dialog'), 'Delete 1 execution')).toBeVisible()
  await page.keyboard.press('Escape')

  await page.getByLabel('Started').selectOption('Custom range')
  await page.getByLabel('Before').fill('2020-01-01T07:00')
  await button(page, 'Apply').click()
  await expect(page).toHaveURL(/to=2020-01-01T12%3A00/) // The browser is in New York.
  await expect(page.getByText('No executions match')).toBeVisible()
  expect(await accessibilityProblems(page)).toEqual([])
  await link(page, 'Clear filters').click()
  await expect(rows(page)).toHaveText([/refund/, /booking/])
})

test('an invalid time in the URL shows an error, and can be cleared', async ({ page, expected }) => {
  expected.push(/status of 400/)
  await page.goto('/executions?from=someday')
  await expect(page.getByRole('alert')).toContainText('someday')
  await link(page, 'Clear filters').click()
  await expect(page.getByRole('alert')).toBeHidden()
})

test('the charts count executions, link to them, and warn about retention', async ({ page, pawl }) => {
  await run(pawl, 'invoice', completed, completed, failed)
  await startFunction(pawl, 'invoice')
  await runFunction(pawl, 'invoice', { fail: { reason: 'a typo' } })
  await page.goto('/definitions/invoice?period=168h')
  await expect(chart(page, 'Started')).toContainText('4 in total')
  await expect(chart(page, 'Failed or stalled')).toContainText('2 in total, or 50%')
  await expect(card(page, 'Activity')).not.toContainText(/sample|retention rule/)
  expect(await accessibilityProblems(page)).toEqual([])

  const bar = chart(page, 'Failed or stalled').getByRole('link').last()
  const size = Number(/: (\d+),/.exec((await bar.getAttribute('aria-label'))!)![1])
  await bar.click()
  await expect(page.getByLabel('Started')).toHaveValue('custom')
  await expect(rows(page)).toHaveCount(size)
  await expect(rows(page).first()).toContainText('Stalled')

  await pawl.call('Retention.Set', { rule: { definition: 'invoice', ageSeconds: '172800' } })
  await page.goBack()
  await expect(card(page, 'Activity')).toContainText('A retention rule may have deleted')
  await page.getByLabel('Period').selectOption('Last 24 hours')
  await expect(chart(page, 'Started')).toContainText('4 in total')
  await expect(card(page, 'Activity')).not.toContainText('retention rule')
})

test('a busy function has exact counts, sampled durations and a bounded number of requests', async ({ page, pawl }) => {
  await run(pawl, 'busy', failed)
  // A JSON version completes without a worker, and the charts cover all versions.
  await pawl.apply(flow('busy', [step('nothing', { type: 'NOOP' })], { version: 2 }))
  for (let i = 0; i < 21; i++) await Promise.all(Array.from({ length: 100 }, () => pawl.start('busy')))
  let requests = 0
  page.on('request', (request) => request.postData()?.includes('startTime >=') && requests++)
  await page.goto('/definitions/busy?version=1&period=1h')
  await expect(chart(page, 'Started')).toContainText('2,101 in total')
  await expect(chart(page, 'Failed or stalled')).toContainText('1 in total')
  await expect(chart(page, 'Median duration (sample)')).toBeVisible()
  expect(requests).toBeLessThanOrEqual(2 * 14) // The first check of the session can refresh the page once.
})

test('a long key leaves the reason visible', async ({ page, pawl }) => {
  await pawl.apply(flow('subscription_renewal', [step('wait', { type: 'WAIT' })]))
  const key = 'W'.repeat(100)
  const { executionId } = await pawl.call('Execution.Start', { name: 'subscription_renewal', key })
  await pawl.call('Execution.Terminate', { executionId, reason: 'The customer has closed the account.' })
  await page.setViewportSize({ width: 1400, height: 860 })
  await page.goto('/executions?definition=subscription_renewal')
  await expect(page.getByTitle(key)).toBeVisible()
  await expect(page.getByRole('cell', { name: 'closed the account' })).toBeInViewport({ ratio: 0.99 })
})

test('an item names its numeric arguments, and a raised error gets no warning', async ({ page, pawl }) => {
  const executionId = await startFunction(pawl, 'billing')
  await pawl.call('Function.RegisterSteps', { steps: [{ name: 'bill', retries: 0 }] })
  const calls = ['bill', 'bill__2'].map((ref, n) => ({
    ref,
    name: 'bill',
    kind: 'CALL_KIND_STEP' as const,
    input: JSON.stringify({ n }),
    branch: [{ id: 1, item: n + 1, items: 2 }],
    branchKnown: true,
  }))
  await advance(pawl, 'billing', { calls, suspend: {} })
  await pawl.work('bill')
  await pawl.work('bill', 'ValueError: no amount')
  await advance(pawl, 'billing', { known: 2, ...failed })
  await page.goto(`/executions/${executionId}`)
  await button(page, 'Steps within item 1').click()
  await expect(row(page, 'Item 1')).toContainText('(n: 0)')
  const notice = page.locator('.notice').filter({ hasText: '1 step raised an error' })
  await expect(notice).toContainText(/bill__2: ValueError: no amount.*Idempotency key/)
  await expect(notice).toHaveClass(/quiet/)
  await expect(page.getByText('uncertain call')).toBeHidden()
})
