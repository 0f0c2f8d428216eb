// Child executions in the list, and their errors on the page of a parent.
import { shortId } from '../src/format'
import { failFamily, stack } from './family'
import { runFunction, startFunction } from './function-worker'
import { button, copiedCommand, expect, link, row, test } from './rig'

// The counts need an empty server, so these flags differ from those of the other files.
test.use({ flags: '--nodes=1 --example=false' })

test('the list hides children, but not from searches, links or the count of failures', async ({ page, pawl }) => {
  const { root, grandchild } = await failFamily(pawl)
  const [rows, toggle] = [page.locator('[data-row]'), page.getByRole('switch', { name: 'Show children' })]
  await page.goto('/')
  await page.locator('.tile', { hasText: 'Failed3' }).click()
  await expect(rows).toHaveText([/payment.*Child of/, /invoice.*Child of/, /billing.*invoice: payment: CardError/])
  await link(page, 'All 3').click()
  await expect(toggle).toBeChecked()
  await page.getByLabel('Select all matches').check()
  await toggle.click()
  await expect(rows).toHaveText([/billing/])
  await expect(page.getByLabel('Select all matches')).not.toBeChecked()
  await link(page, '2 children failed or timed out').click()
  await expect(rows).toHaveCount(2)

  await link(page, 'Executions').click()
  await link(page, 'Failed 1').click()
  await expect(rows).toHaveText([/billing/])
  await page.getByLabel('Select all matches').check()
  await button(page, 'Delete').click()
  await expect(button(page, 'Delete 1 execution')).toBeVisible()
  const preview = pawl.shell(`${await copiedCommand(page.getByRole('dialog'))} --dry-run -o json`)
  expect([preview.includes(root), preview.includes(grandchild)]).toEqual([true, false])
  await page.keyboard.press('Escape')

  for (const search of [shortId(grandchild), `key-${root}`, 'workflowType = payment']) {
    await page.getByRole('combobox', { name: 'Search' }).fill(search)
    await page.keyboard.press('Enter')
    await expect(row(page, shortId(grandchild))).toBeVisible()
  }
})

test('a parent shows the error of an archived or deleted grandchild', async ({ page, pawl, expected }) => {
  expected.push(/status of 404/)
  const { root, grandchild } = await failFamily(pawl)
  await pawl.call('Retention.SetMemory', { seconds: '1' })
  const { executions = [] } = await pawl.call('Execution.List')
  const archived = async () => Number((await pawl.call('Cluster.Status')).history?.executions)
  await expect.poll(archived, { intervals: [50] }).toBe(executions.length)
  await page.goto(`/executions/${root}`)
  const alert = page.getByRole('alert')
  await expect(alert).toHaveText(/^Step bill failed in the child invoice.*Step charge_card failed: CardError: declined/)
  await expect(alert.getByText(stack)).toBeVisible()
  await link(alert, `payment ${shortId(grandchild)}`).click()
  await expect(page.locator('h1')).toHaveText('payment')
  await pawl.call('Execution.Delete', { executionId: grandchild })
  await page.goBack()
  await expect(alert).toContainText(/Step pay failed: CardError: declined.*was deleted/s)
})

test('a handled failure keeps its error after the child has run again', async ({ page, pawl }) => {
  const id = await startFunction(pawl, 'trip')
  await pawl.call('Function.Register', { name: 'hotel', version: 1, protocol: 2 })
  const calls = [{ kind: 'CALL_KIND_CHILD', name: 'hotel', ref: 'hotel' } as const]
  await runFunction(pawl, 'trip', { advance: { protocol: 2, calls, suspend: {} } })
  const output = JSON.stringify({ error: { type: 'Full', message: 'no rooms', stack } })
  await runFunction(pawl, 'hotel', { advance: { protocol: 2, fail: { reason: 'Full: no rooms', output } } })
  await runFunction(pawl, 'trip', { advance: { protocol: 2, known: 1, return: { output: '{}' } } })
  const [child] = (await pawl.call('Execution.List', { definition: 'hotel' })).executions!
  await page.goto(`/executions/${id}?task=${child.parentTaskId}`)
  const alert = page.getByRole('alert')
  await expect(alert).toContainText(/in the child hotel.*Full: no rooms/)
  await pawl.call('Execution.Restart', { executionId: child.id })
  await runFunction(pawl, 'hotel', { advance: { protocol: 2, fail: { reason: 'closed' } } })
  await page.reload()
  await expect(alert).toContainText(/Full: no rooms.*has run again/s)
  await expect(alert.getByText(stack)).toBeVisible()
})
