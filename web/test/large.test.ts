import { startLong, startWide } from './large'
import { button, expect, link, row, test } from './rig'

test.use({ flags: '--nodes=1' })

test('of 2,000 steps only those in view are drawn', async ({ page, pawl }) => {
  await page.goto(`/executions/${await startLong(pawl)}`)
  for (const [view, scroller] of [
    ['Waterfall', '.rows'],
    ['Graph', '.canvas'],
  ]) {
    await link(page, view).click()
    await expect(row(page.locator(scroller), 's1999')).toBeVisible()
    expect(await page.locator('[data-row]').count()).toBeLessThan(60)
    await page.locator(scroller).evaluate((element) => element.scrollTo(0, 0))
    await expect(row(page, 's0')).toBeInViewport()
  }
  const drawn = await page.locator('[data-row]').count()
  await button(page, 'Zoom out').click()
  await expect.poll(() => page.locator('[data-row]').count()).toBeGreaterThan(drawn)
})

test('a fork of 100,000 is counted', async ({ page, pawl }) => {
  await page.goto(`/executions/${await startWide(pawl)}`)
  await expect(row(page, '100,000 tasks')).toBeVisible()
  await link(page, 'Graph').click()
  await expect(row(page, 'fan')).toContainText('99,999 scheduled, 1 completed')
  await link(page, 'View all tasks').click()
  await page.locator('[data-row]').nth(45).getByRole('link').first().click()
  await expect(page.getByRole('region', { name: 'Task' })).toContainText('Why it is waiting')
})
