import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { act, badge, button, card, expect, flow, link, retype, row, step, test } from './rig'

const documentOf = (value: object) => ({ Document: JSON.stringify(value) })

// A page may ask once more for what was just deleted.
test.beforeEach(({ expected }) => void expected.push(/status of 404/))

test('a definition is checked as it is typed, tried, registered, compared and started', async ({ page }) => {
  await page.goto('/definitions')
  await link(page, 'New workflow').click()
  await page.getByLabel('Mocked results').fill('{"hello": [{"output": {"whom": "Ada"}}]}')
  await button(page, 'Run with mocks').click()
  await expect(card(page, 'Test run')).toContainText('Hello Ada')
  await expect(row(page, 'moment')).toContainText('Completed')
  await act(page, 'Register')
  await link(page, 'Edit').click()
  const source = page.getByLabel('Definition in YAML or JSON')
  await retype(source, JSON.stringify(flow('greeting', [step('hello'), step('hello')])))
  await expect(page.getByRole('alert')).toContainText('hello')
  await expect(button(page, 'Register')).toBeDisabled()
  await button(page, 'Discard changes').click()
  await expect(source).toContainText('a_moment')
  await retype(source, JSON.stringify(flow('greeting', [step('hello'), step('bye')], { version: 2 })))
  await link(page, 'Queues').click()
  await page.goBack()
  await act(page, 'Register', {}, 'greeting version 2')
  await row(page, 'bye').click()
  await expect(page.locator('.json')).toContainText('Step bye')
  await page.getByLabel('Compare with').selectOption('1')
  await expect(page.locator('[data-row]')).toHaveText([/Changed/, /Added/])
  await expect(page.locator('.notice')).toHaveText('Removed: moment')
  await expect(page.locator('ins').first()).toContainText('"version": 2')
  await act(page, 'Start', { Input: '{"name": "Grace"}' })
  await expect(card(page, 'Data')).toContainText('Grace')
  await link(page, 'version 2').click()
  await act(page, 'Delete')
  await expect(row(page, 'greeting').getByRole('cell').nth(1)).toHaveText('1')
})

test('task types and schemas are made, changed and deleted', async ({ page }) => {
  await page.goto('/task-types')
  await act(page, 'New task type')
  await link(page, 'greet').click()
  await act(page, 'Edit', documentOf({ name: 'greet', retryCount: 7 }))
  await expect(page.locator('.json')).toContainText('"retryCount": 7')
  await expect(card(page, 'Effective settings')).toContainText(/7 retries, fixed delay of 1 min.*Response timeout1 h/)
  await act(page, 'Delete')
  await expect(page).toHaveURL('/task-types')
  await expect(page.locator('.card')).not.toContainText('greet')
  await link(page, 'Schemas').click()
  await act(page, 'New schema')
  await link(page, 'person').click()
  await button(page, 'Validate').click()
  await expect(page.getByRole('alert')).toContainText('name')
  await act(page, 'Edit', documentOf({ name: 'person', version: 1, type: 'JSON', data: { type: 'object' } }))
  await button(page, 'Validate').click()
  await expect(card(page, 'Validate a payload')).toContainText('Valid.')
  await act(page, 'Delete')
  await expect(page.locator('.card')).not.toContainText('person')
})

test('a queue shows its workers, its limit and whom that holds up', async ({ page, pawl }) => {
  await pawl.apply({ name: 'print', concurrentExecLimit: 1 }, flow('poster', [step('print')]))
  await pawl.start('poster')
  await pawl.start('poster')
  await page.goto(`${pawl.urls[2]}/queues`)
  await expect(row(page, 'print')).toContainText('No worker')
  await link(page, 'print').click()
  await pawl.lease('print')
  await expect(row(page, '1 concurrent')).toContainText('Limit reached')
  await expect(card(page, 'Workers')).toContainText('print-worker')
  await expect(row(page, 'poster')).toHaveCount(1)
  await act(page, 'Pause')
  await expect(row(page, 'poster')).toContainText('paused')
  await act(page, 'Resume')
  await link(row(page, '1 concurrent'), '1').click()
  await expect(page.locator('[data-row]')).toHaveText([/printScheduled/])
})

test('a schedule shows ten times in two zones, and those that it missed', async ({ page, pawl }) => {
  await pawl.apply(flow('report', [step('gate', { type: 'WAIT' })]))
  const schedule = {
    name: 'nightly',
    zoneId: 'Asia/Tokyo',
    overlapPolicy: 'SKIP',
    startWorkflowRequest: { name: 'report' },
  }
  await page.goto('/schedules')
  await act(page, 'New schedule', documentOf({ ...schedule, cronExpression: '0 3 2 1 *' }), '03:00:00 GMT+9')
  await link(page, 'nightly').click()
  await expect(card(page, 'Upcoming runs').locator('[data-row]')).toHaveText(
    Array(10).fill(/2 Jan.*03:00:00.*1 Jan.*13:00:00/),
  )
  await act(page, 'Run')
  await expect(card(page, 'Recent runs')).toContainText('Started manually')
  await act(page, 'Edit', documentOf({ ...schedule, cronExpression: '* * * * * *' }))
  await expect(page.locator('.notice')).toContainText('Missed')
  await act(page, 'Pause', { Reason: 'holidays' })
  await expect(page.locator('main')).toContainText('Paused: holidays')
  await act(page, 'Resume')
  await expect(badge(page)).toHaveText('Active')
  await act(page, 'Delete')
  await expect(page.locator('.empty')).toContainText('pawl schedule put')
})

test('a handler shows what it did with a message', async ({ page, pawl }) => {
  await pawl.apply(flow('welcome', [step('nothing', { type: 'NOOP' })]))
  await page.goto('/events')
  await act(page, 'New handler')
  await link(page, 'on_visit').click()
  await act(
    page,
    'Edit',
    documentOf({
      name: 'on_visit',
      event: 'shop:visits',
      active: true,
      actions: [{ action: 'start_workflow', start_workflow: { name: 'welcome' } }],
    }),
  )
  await act(page, 'Publish')
  await row(page, 'Start workflow').getByRole('link').click()
  await expect(page.locator('h1')).toHaveText('welcome')
  await page.goBack()
  await act(page, 'Delete')
  await expect(card(page, 'Handlers')).toContainText('No event handler')
})

test('a human task is assigned, escalated and answered by its form', async ({ page, pawl }) => {
  const data = {
    type: 'object',
    required: ['days'],
    properties: {
      granted: { type: 'boolean' },
      days: { type: 'integer', maximum: 5 },
      pay: { enum: ['full', 'half'] },
    },
  }
  await pawl.call('Schema.Put', { source: JSON.stringify({ name: 'leave', version: 1, type: 'JSON', data }) })
  const __humanTaskDefinition = {
    displayName: 'Days off',
    userFormTemplate: { name: 'leave', version: 1 },
    assignments: ['ada', 'grace'].map((user) => ({ assignee: { user }, slaMinutes: 60 })),
  }
  await pawl.apply(
    flow('leave', [step('approve', { type: 'HUMAN', inputParameters: { who: 'Edsger', __humanTaskDefinition } })]),
  )
  const id = await pawl.start('leave')
  await page.goto(`/executions/${id}?step=approve`)
  await link(page, 'Answer').click()
  const assignee = row(page, 'Days off').getByRole('cell').nth(1)
  await expect(row(page, 'Days off')).toContainText(/ada.*to grace in/)
  await act(page, 'Assign', { Assignee: 'alan' })
  await expect(assignee).toHaveText('alan')
  await act(page, 'Escalate', {}, 'to grace now')
  await expect(assignee).toHaveText('grace')
  await page.getByLabel('Assigned to').fill('grace')
  await page.keyboard.press('Enter')
  const form = card(page, 'Days off')
  await expect(form).toContainText('Edsger')
  await form.getByLabel('granted').check()
  await form.getByLabel('pay').selectOption('half')
  for (const days of ['', '6', '3']) {
    await form.getByLabel('days').fill(days)
    await button(form, 'Submit').click()
  }
  await expect(page.locator('main')).toContainText('No open tasks are assigned to grace')
  expect(JSON.parse((await pawl.execution(id)).output!)).toEqual({ granted: true, days: 3, pay: 'half' })
})

test('an integration is checked, and a secret is known by name only', async ({ page }) => {
  const hook = createServer((_, response) => response.end())
    .listen(0, '127.0.0.1')
    .unref()
  await once(hook, 'listening')
  const url = `http://127.0.0.1:${(hook.address() as AddressInfo).port}/`
  await page.goto('/integrations')
  await act(page, 'New integration', documentOf({ name: 'hook', type: 'webhook', configuration: { url } }))
  await button(page, 'Check connection').click()
  await expect(row(page, 'hook')).toContainText('Connected')
  hook.close().closeAllConnections()
  await button(page, 'Check connection').click()
  await expect(row(page, 'hook')).toContainText('Failed')
  await button(page, 'Show').click()
  await expect(page.getByRole('dialog')).toContainText('"webhook"')
  await button(page, 'Close').click()
  await act(page, 'Delete')
  await expect(page.locator('[data-row]')).toHaveCount(0)

  await link(page, 'Secrets').click()
  await act(page, 'Set a secret', { Name: 'CARD_KEY', Value: 'open sesame' })
  await expect(row(page, 'CARD_KEY')).toBeVisible()
  await act(page, 'Replace', { Value: 'new sesame' })
  await button(page, 'Copy the reference to CARD_KEY').click()
  expect(await page.evaluate(() => navigator.clipboard.readText())).toBe('${workflow.secrets.CARD_KEY}')
  expect(await page.content()).not.toContain('sesame')
  await act(page, 'Delete')
  await expect(page.locator('[data-row]')).toHaveCount(0)
})
