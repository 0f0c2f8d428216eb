import { accessibilityProblems, act, badge, button, card, expect, link, row, test } from './rig'
import { open, tour } from './tour'

test.use({ flags: '--example' })

test('every page meets WCAG AA, light on a desk and dark on a phone', async ({ page, pawl }) => {
  test.slow()
  for (const [name, path] of Object.entries(await tour(pawl))) {
    await open(page, path)
    expect.soft(await accessibilityProblems(page), name).toEqual([])
  }
})

test('each number at home leads to a list', async ({ page }) => {
  await open(page, '/')
  const paths = await page
    .locator('.tile, .legend a, tr:first-child .number a')
    .evaluateAll((links) => links.map((a) => a.getAttribute('href')!))
  expect(paths.length).toBeGreaterThan(10)
  for (const path of new Set(paths)) {
    await open(page, path)
    await expect(page.locator('table, .empty').first()).toBeVisible()
  }
})

test('a newcomer gets from the first page to a repaired order', async ({ page }) => {
  await page.goto('/')
  await link(card(page, 'Failed in the last hour'), 'example_order').click()
  await expect(page.locator('h1')).toHaveText('Executions')
  await row(page, 'example_order').first().getByRole('link').click()
  await expect(page.getByRole('alert')).toContainText(/^Step \w+ failed/)
  await act(page, 'Retry')
  await expect(badge(page)).toHaveText('Completed', { timeout: 60_000 })
  await link(page, 'Manual').click()
  await expect(page).toHaveURL('/docs/')
})

test('an order is started with the defaults of its definition', async ({ page }) => {
  await page.goto('/definitions/example_order')
  await act(page, 'Start')
  await expect(card(page, 'Data')).toContainText('teapot')
})

test('orders wait behind a circuit breaker while the carrier is off', async ({ page, pawl }) => {
  await page.goto('/')
  const panel = card(page, 'Test a circuit breaker')
  await button(panel, 'Switch the carrier off').click()
  await expect(panel).toContainText(/Breaker open\d+ parcels? waiting/, { timeout: 60_000 })
  await button(panel, 'Switch the carrier on').click()
  await expect(panel).toContainText('Carrier onBreaker closed', { timeout: 60_000 })
  const failed = await pawl.call('Execution.List', { definition: 'example_shipment', status: 'FAILED' })
  expect(failed.executions).toBeUndefined()
  await link(panel, 'View policy').click()
  await expect(row(page, 'Revision 1')).toContainText('Default from a program')
})

test('work goes on when the leader is killed, also if it served the page', async ({ page, expected }) => {
  expected.push(/Failed to load resource/)
  for (const [node, role] of [
    [row(page, 'Follower').filter({ hasNotText: 'this node' }), 'Follower'],
    [row(page, 'this node'), 'Leader'],
  ] as const) {
    await open(page, '/cluster')
    await act(node, 'Make leader')
    await expect(row(page, 'this node')).toContainText(role)
  }
  await button(page, 'Kill the leader').click()
  await expect(card(page, 'Test failover')).toContainText(': down')
  await expect(card(page, 'Test failover')).toContainText(/: leader.*was killed: [1-9]/)
  await expect(button(page, 'Kill the leader')).toBeEnabled()
  await expect(row(page, 'Follower')).toHaveCount(2)
})

test('the home page reports a killed leader consistently, and marks stale data', async ({
  page,
  context,
  expected,
}) => {
  expected.push(/Failed to load resource/)
  await open(page, '/')
  await button(page, 'Kill the leader').click()
  const snapshot = await page.waitForFunction(
    () => document.body.innerText.includes(': down') && document.querySelector('.tile')!.textContent,
  )
  expect(await snapshot.jsonValue()).toMatch(/(No leader|Degraded|Unknown)2 of 3 up/)
  await expect(page.locator('.tile').first()).toContainText('3 of 3 up')
  await context.setOffline(true)
  await expect(page.locator('.tile').first()).toContainText('Unknown')
  await expect(page.locator('.tile').last()).toHaveCSS('filter', 'grayscale(1)')
})

test('a cluster without a key says that it is not secured, and offers no accounts', async ({ page }) => {
  await open(page, '/')
  await expect(link(page, 'Not secured')).toHaveAttribute('href', '/docs/security')
  await expect(page.getByRole('link', { name: /^(Access|Audit log|Sign in)$/ })).toHaveCount(0)
  await page.goto('/access')
  await expect(page.locator('main')).toContainText('require a cluster key')
  await page.goto('/login?return=/queues')
  await button(page, 'Continue without signing in').click()
  await expect(page).toHaveURL('/queues')
})
