import { executionFields, taskFields } from '../src/search/complete'
import { act, badge, button, copiedCommand, expect, flow, link, row, step, test } from './rig'

const waits = (name: string) => flow(name, [step('gate', { type: 'WAIT' })])

test('a query is completed, kept in the address and saved', async ({ page, pawl, expected }) => {
  await pawl.apply(waits('parcel'))
  const id = await pawl.start('parcel', { to: 'Timbuktu' })
  await page.goto('/cluster')
  await page.keyboard.press('/')
  await page.keyboard.type('workflowT')
  await page.keyboard.press('Tab')
  await page.keyboard.type('= parc')
  await page.getByRole('listbox').getByRole('option', { name: 'parcel' }).click()
  await page.keyboard.press('Enter')
  await expect(page).toHaveURL('/executions?search=workflowType+%3D+parcel')
  await expect(link(page, 'Running 1')).toBeVisible()
  await pawl.start('parcel')
  await expect(row(page, 'parcel')).toHaveCount(2)
  await page.getByRole('combobox', { name: 'Search' }).fill('timbuktu')
  await button(page, 'Search').click()
  await act(page, 'Save query', { Name: 'Far away' })
  await page.goto('/executions')
  await link(page, 'Far away').click()
  await expect(page.locator('[data-row]')).toHaveCount(1)
  await button(page, 'Delete Far away').click()
  await expect(link(page, 'Far away')).toBeHidden()

  expected.push(/status of 400/)
  await page.getByRole('combobox', { name: 'Search' }).fill('colour = red')
  await page.keyboard.press('Enter')
  await expect(page.getByRole('alert')).toContainText('colour')
  await page.getByRole('combobox', { name: 'Search' }).fill(id)
  await page.keyboard.press('Enter')
  await expect(page).toHaveURL(`/executions/${id}`)
})

test('one box finds a key, a correlation ID, a short ID, words, payload fields and local times', async ({
  page,
  pawl,
}) => {
  await pawl.apply(waits('basket'))
  await pawl.start('basket', { customer: { name: 'alice' } })
  const correlation = '123e4567-e89b-42d3-a456-426614174000'
  const input = '{"customer": {"name": "bob"}}'
  const { executionId } = await pawl.call('Execution.Start', { name: 'basket', key: 'B2', correlation, input })
  await page.goto('/executions')
  const box = page.getByRole('combobox', { name: 'Search' })
  await box.pressSequentially('input.cu')
  await page.getByRole('listbox').getByRole('option', { name: 'input.customer.name' }).click()
  await box.pressSequentially('= ')
  await expect(page.getByRole('listbox').getByRole('option')).toHaveText(['bob'])

  // The browser is in New York. Read as UTC, this minute would end hours before the execution started.
  const { created } = await pawl.execution(executionId!)
  const minute = (offset: number) =>
    new Date(Date.parse(created!) + offset).toLocaleString('sv', { timeZone: 'America/New_York' }).slice(0, 16)
  const local = `idempotencyKey = B2 AND startTime BETWEEN '${minute(0)}' AND '${minute(60_000)}'`
  // A text would also match the lower-case "b2" of a random ID.
  const shown = await page.locator('[data-row]', { hasText: /B2/ }).locator('.mono').innerText()
  for (const search of ['B2', correlation, shown, 'bob', 'input.customer.name = bob', local]) {
    await box.fill(search)
    await box.press('Enter')
    await expect(page).toHaveURL(`/executions?${new URLSearchParams({ search })}`)
    await expect(page.locator('[data-row]')).toHaveText([/basket.*B2/])
  }
})

test('the server knows every field and value that is offered', async ({ pawl }) => {
  for (const [list, fields] of [
    ['Execution.List', executionFields([])],
    ['Task.List', taskFields([])],
  ] as const) {
    const query = Object.entries(fields)
      .flatMap(([field, values]) => (values.length ? values : ['1']).map((value) => `${field} = ${value}`))
      .join(' OR ')
    await expect(pawl.call(list, { query })).resolves.toHaveProperty('position')
  }
})

test('many are acted on after a dry run, and no others', async ({ page, pawl }) => {
  await pawl.apply(waits('batch'))
  const ids = await Promise.all(Array.from({ length: 55 }, () => pawl.start('batch')))
  await pawl.call('Execution.Signal', { executionId: ids[0] })
  await page.goto('/executions?query=workflowType=batch')
  await link(page, 'Next page').click()
  await expect(row(page, 'batch')).toHaveCount(5)
  await link(page, 'First page').click()
  const dialog = page.getByRole('dialog')
  await page.getByLabel('Select all matches').check()
  await button(page, 'Pause').click()
  await expect(dialog).toContainText(/would apply to 54 executions.*Rejected for 1 execution/)
  expect(await copiedCommand(dialog)).toContain("pawl execution pause --query '(workflowType=batch)'")
  expect((await pawl.execution(ids[1])).status).toBe('RUNNING')
  const late = await pawl.start('batch')
  await dialog.getByLabel('Reason').fill('stocktaking')
  await button(dialog, 'Pause 54 executions').click()
  await expect(dialog).toContainText('Applied to 54 executions')
  await button(dialog, 'Close').click()
  await expect(link(page, 'Paused 54')).toBeVisible()
  expect((await pawl.execution(late)).status).toBe('RUNNING')
  expect((await pawl.call('Execution.Inspect', { executionId: ids[1] })).interventions).toMatchObject([
    { verb: 'pause', reason: 'stocktaking' },
  ])

  await page.goto(`/executions?query=workflowId=${ids[1]}`)
  for (const [verb, then] of [
    ['Resume', 'Running 1'],
    ['Terminate', 'Terminated 1'],
    ['Retry', 'Running 1'],
    ['Terminate', 'Terminated 1'],
    ['Restart', 'Running 1'],
    ['Terminate', 'Terminated 1'],
    ['Delete', 'All 0'],
  ]) {
    await row(page, 'batch').getByRole('checkbox').check()
    await button(page, verb).click()
    await button(dialog, `${verb} 1 execution`).click()
    await expect(dialog).toContainText('Applied to 1 execution')
    await button(dialog, 'Close').click()
    await expect(link(page, then)).toBeVisible()
  }
})

test('no list is behind the page of an execution, on any node', async ({ page, pawl }) => {
  const index = async () => Number((await page.locator('.as-of').getAttribute('title'))!.replace(/\D/g, ''))
  await pawl.apply(waits('fresh'))
  for (const url of pawl.urls) {
    const executionId = await pawl.start('fresh')
    await page.goto(`${url}/executions?query=workflowId=${executionId}`)
    await row(page, 'Running').getByRole('link').click()
    const { position } = await pawl.call('Execution.Signal', { executionId })
    await expect(badge(page)).toHaveText('Completed')
    const seen = await index()
    expect(seen).toBeGreaterThanOrEqual(parseInt(position!, 16))
    await page.goBack()
    expect(await row(page, 'fresh').innerText()).toContain('Completed')
    expect(await index()).toBeGreaterThanOrEqual(seen)
  }
})

test('a page that loses its node says so, and goes on when it is back', async ({ page, context, expected }) => {
  expected.push(/ERR_INTERNET_DISCONNECTED/)
  await page.goto('/executions')
  await expect(page.locator('.as-of')).toHaveText('Live')
  await context.setOffline(true)
  await expect(page.getByRole('alert')).toContainText('is not responding')
  await expect(page.locator('.as-of')).toHaveText('Out of date')
  await context.setOffline(false)
  await expect(page.locator('.as-of')).toHaveText('Live')
  await page.route('**/List', () => {}) // as with a node that is frozen
  await expect(page.locator('.as-of')).toHaveText('Out of date')
})

test('keys lead everywhere, and settings are remembered', async ({ page, pawl }) => {
  await pawl.apply(waits('keyed'))
  await pawl.start('keyed')
  const newest = await pawl.start('keyed')
  await page.goto('/')
  await page.keyboard.press('?')
  await expect(page.getByRole('dialog')).toContainText('g e Executions')
  await page.keyboard.press('Escape')
  await page.keyboard.type('ge')
  await expect(row(page, 'keyed')).toHaveCount(2)
  await page.keyboard.type('jjk\n')
  await expect(page).toHaveURL(`/executions/${newest}`)
  await page.getByLabel('Read-only').check()
  await button(page, 'Theme: system').click()
  await button(page, 'Theme: light').click()
  await page.reload()
  await expect(button(page, 'Terminate')).toBeDisabled()
  await expect(page.locator('html')).toHaveCSS('color-scheme', 'dark')
})

test("addresses of Conductor's interface lead to the right page", async ({ page, pawl }) => {
  await pawl.apply(waits('old friend'), { name: 'old_type' })
  const id = await pawl.start('old friend')
  const titles = {
    [`/execution/${id}`]: 'old friend',
    '/workflowDef/old friend/1': 'old friend',
    '/workflowDefs': 'Definitions',
    '/taskDef/old_type': 'old_type',
    '/taskDefs': 'Task types',
    '/taskQueue/old_type': 'old_type',
    '/eventHandlerDef': 'Events',
    '/scheduler': 'Schedules',
    '/search/by-tasks': 'Tasks',
  }
  for (const [path, title] of Object.entries(titles)) {
    await page.goto(path)
    await expect(page.locator('.page-head:has(.as-of) h1')).toHaveText(title)
  }
})
