// An operator finds stalled forward-only functions, resolves their calls, and cancels them.
import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { join } from 'node:path'
import type { Page } from '@playwright/test'
import {
  accessibilityProblems,
  act,
  badge,
  button,
  card,
  copiedCommand,
  expect,
  fill,
  flow,
  link,
  type Pawl,
  row,
  step,
  test,
} from './rig'

// The tests count all stalls, so no other file may share their server. Files with equal flags would.
test.use({ flags: '--nodes=1 --example=false --log-level=error' })

let worker: ChildProcess

test.beforeAll(async ({ pawl }) => {
  const python = join(import.meta.dirname, '../../sdk/python/.venv/bin/python')
  worker = spawn(python, [join(import.meta.dirname, 'incident.py')], {
    env: { ...process.env, PAWL_ADDR: new URL(pawl.urls[0]).host },
  })
  let log = ''
  worker.stderr!.on('data', (chunk) => (log += chunk))
  await expect(async () => {
    expect((await pawl.call('Definition.List')).definitions ?? [], log).toHaveLength(6)
  }).toPass({ timeout: 60_000, intervals: [100] })
})

test.afterAll(async () => {
  if (worker.kill()) await once(worker, 'exit')
})

test.afterEach(async ({ pawl }) => {
  const { executions } = await pawl.call('Execution.List', { status: 'RUNNING' })
  if (executions)
    await pawl.call('Execution.Bulk', { verb: 'TERMINATE', executionIds: executions.map(({ id }) => id!) })
})

async function startStalled(pawl: Pawl, name: string, input: object = {}) {
  const id = await pawl.start(name, input)
  await expect.poll(async () => (await pawl.execution(id)).stalled).toBe(true)
  return id
}

const rows = (page: Page) => page.locator('[data-row]')

test('the home page starts with both kinds of stalls, and the list separates them', async ({ page, pawl }) => {
  const queries = new Set<string>()
  page.on('request', (request) => {
    if (request.url().endsWith('ExecutionService/List')) queries.add(request.postData()!)
  })
  await page.goto('/')
  await expect(link(page, 'Stalled 0')).toBeVisible()
  await expect(page.getByRole('region', { name: /^Stalled/ })).toHaveCount(0)

  const oldest = await startStalled(pawl, 'payout', { cents: 100 })
  await startStalled(pawl, 'payout', { cents: 200 })
  await startStalled(pawl, 'salary', { month: 1 })
  for (let i = 0; i < 3; i++) await startStalled(pawl, 'invoice', { address: {} })
  const [parked, retrying] = [card(page, 'Stalled, needs a person'), card(page, 'Stalled, retrying')]
  await expect(parked.locator('[data-row]')).toHaveText([
    /^payoutwire2\d+ s ago.*the bank did not respond/,
    /^salarywire1.*the bank did not respond/,
  ])
  await expect(retrying.locator('[data-row]')).toHaveText([/^invoicethe function’s code3.*KeyError: 'city'/])
  await expect(page.locator('.page-head + *')).toHaveAccessibleName('Stalled, needs a person')
  await expect(link(page, 'Stalled 6')).toBeVisible()
  await expect(row(parked, 'payout').getByRole('link', { name: /ago$/ })).toHaveAttribute(
    'href',
    `/executions/${oldest}`,
  )
  expect(await accessibilityProblems(page)).toEqual([])
  const counted = { status: 'PAUSED', limit: 1, tally: true }
  expect([...queries].filter((query) => /stalled|parked/.test(query)).map((query) => JSON.parse(query))).toEqual([
    { query: 'stalled = true AND parkedCalls > 0', ...counted },
    { query: 'stalled = true AND parkedCalls = 0', ...counted },
  ])

  await link(row(parked, 'payout'), '2').click()
  await expect(rows(page)).toHaveText(Array(2).fill(/Needs a person.*payout.*Stalled at wire: .*did not respond/))
  await page.goBack()
  await link(row(retrying, 'invoice'), '3').click()
  await expect(rows(page)).toHaveText(Array(3).fill(/Retrying.*invoice.*Stalled in the function’s code: .*KeyError/))
  await link(page, 'Stalled functions').click()
  await link(page, 'Clear filters').click()
  await expect(rows(page)).toHaveCount(6)
  expect(await accessibilityProblems(page)).toEqual([])
  await page.getByLabel('Stalled').selectOption('Needs a person')
  await expect(rows(page)).toHaveText([/salary/, /payout/, /payout/])
})

test('a stalled purchase has a button only if the workflow that ends the outage exists', async ({ page, pawl }) => {
  await startStalled(pawl, 'example_purchase')
  await startStalled(pawl, 'payout', { cents: 100 })
  const definitions = page.waitForResponse(/DefinitionService\/List$/)
  await page.goto('/')
  await (await definitions).finished()
  await expect(row(card(page, 'Stalled, needs a person'), 'example_purchase')).toContainText('the courier is down')
  await expect(button(page, 'End the outage')).toHaveCount(0)

  await pawl.apply(flow('example_end_outage', [step('repair')]))
  await page.reload()
  await expect(button(page, 'End the outage')).toHaveCount(1)
  await button(row(page, 'example_purchase'), 'End the outage').click()
  const started = async () => (await pawl.call('Execution.List', { definition: 'example_end_outage' })).executions
  await expect.poll(started).toHaveLength(1)
})

test('a stale dialog and its copied command do not resolve the next round', async ({ page, pawl, expected }) => {
  expected.push(/status of 4\d\d.*Resolve/)
  const executionId = await startStalled(pawl, 'salary', { month: 1 })
  await page.goto(`/executions/${executionId}`)
  await expect(page.locator('.remedy')).toContainText('If the work is done, run Resolve › Supply a result.')
  await button(page, 'Resolve').click()
  const dialog = page.getByRole('dialog', { name: 'Resolve wire' })
  await dialog.getByLabel('Supply a result').check()
  const reason = `paid by "O'Neil" $(echo twice)`
  await fill(dialog, { Result: '"tx-1"', Reason: reason })
  await expect(button(dialog, 'Resolve')).toBeEnabled() // The dry run must not see the second round.
  const line = await copiedCommand(dialog)
  pawl.shell(line)
  const secondRound = { input: '{"month":2}', parkedCalls: 1 }
  await expect.poll(() => pawl.execution(executionId)).toMatchObject(secondRound)
  await expect(card(page, 'Trace')).toContainText(reason)

  expect(() => pawl.shell(line)).toThrow()
  await button(dialog, 'Resolve').click()
  // The link shows that the console has read the advice of the error.
  await expect(dialog.getByRole('alert').getByRole('link')).toHaveAttribute('href', `/executions/${executionId}`)
  expect(await pawl.execution(executionId)).toMatchObject(secondRound)
})

test('the cancel dialog names the compensations, and a canceled order looks different', async ({ page, pawl }) => {
  const [canceled, terminated] = [await pawl.start('basket', { cents: 900 }), await pawl.start('order', { cents: 5 })]
  await page.goto(`/executions/${canceled}`)
  await expect(row(page, 'answer')).toBeVisible()
  await button(page, 'Cancel').click()
  const dialog = page.getByRole('dialog')
  await expect(dialog.getByRole('listitem')).toHaveText([/^refund undoes charge in the child order /, 'unlock'])
  await expect(dialog).not.toContainText('may run')
  await expect(dialog.locator('footer button')).toHaveText(['Copy as command', 'Keep running', 'Cancel the execution'])
  expect(await accessibilityProblems(page)).toEqual([])
  await button(dialog, 'Keep running').click()
  await expect(dialog).toBeHidden()
  expect((await pawl.call('Execution.Inspect', { executionId: canceled })).interventions).toBeUndefined()

  await act(page, 'Cancel')
  await expect(badge(page)).toHaveText(['Canceled'])
  for (const name of ['refund', 'unlock']) {
    const { tasks } = await pawl.call('Task.List', { query: `taskType = ${name} AND status = COMPLETED` })
    expect(
      tasks?.filter(({ task }) => task?.compensation),
      name,
    ).toHaveLength(1)
  }
  await page.goto(`/executions/${terminated}`)
  await act(page, 'Terminate', {}, 'Compensations do not run')
  await expect(badge(page)).toHaveText(['Terminated'])
  await page.goto(`/executions?query=workflowId IN (${canceled}, ${terminated})`)
  await expect(rows(page).locator('.badge')).toHaveText(['Terminated', 'Canceled'])
})

test('a bulk cancellation can be declined', async ({ page, pawl }) => {
  const executionId = await startStalled(pawl, 'payout', { cents: 100 })
  await page.goto('/executions?stall=parked')
  await page.getByLabel('Select all matches').check()
  await button(page, 'Cancel').click()
  const dialog = page.getByRole('dialog')
  await expect(dialog).toContainText('compensations then undo its work')
  await expect(dialog.locator('footer button')).toHaveText(['Copy as command', 'Keep running', 'Cancel 1 execution'])
  await button(dialog, 'Keep running').click()
  await expect(dialog).toBeHidden()
  expect((await pawl.call('Execution.Inspect', { executionId })).interventions).toBeUndefined()
})
