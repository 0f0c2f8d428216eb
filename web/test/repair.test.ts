// Repair plans, batches in the waterfall, parked calls and uncertain calls.
import type { AdvanceReport, BranchLevel, NewCall } from '../src/api/types'
import { runFunction, startFunction } from './function-worker'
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

const advance = (pawl: Pawl, name: string, report: AdvanceReport) =>
  runFunction(pawl, name, { advance: { protocol: 2, ...report } })

const stepCall = (ref: string, input: object = {}, ...branch: BranchLevel[]): NewCall => ({
  kind: 'CALL_KIND_STEP',
  ref,
  name: ref.split('__')[0],
  input: JSON.stringify(input),
  branch,
  branchKnown: true,
})

const decline = async (pawl: Pawl, name: string) =>
  pawl.call('Task.Fail', { ...(await pawl.lease(name)), reason: 'account closed', terminal: true })

test('nested batches list failed items first, and caught failures are retried by step', async ({ page, pawl }) => {
  const id = await startFunction(pawl, 'payroll')
  const calls = ['ada', 'bob', 'cy', 'dee', 'eve', 'fay'].map((employee, i) =>
    stepCall(
      i ? `pay__${i + 1}` : 'pay',
      { employee, cents: 310_000 },
      { id: 1, item: i < 2 ? 1 : 2, items: 5 },
      { id: 1, item: i < 2 ? i + 1 : i - 1, items: i < 2 ? 2 : 4 },
    ),
  )
  await advance(pawl, 'payroll', { calls, suspend: {} })
  for (const i of calls.keys()) await (i === 3 || i === 5 ? decline(pawl, 'pay') : pawl.work('pay'))
  await advance(pawl, 'payroll', { known: 6, calls: [stepCall('alert')], suspend: {} })
  await pawl.work('alert')
  await advance(pawl, 'payroll', { known: 7, fail: { reason: '2 payments failed' } })

  await page.goto(`/executions/${id}`)
  await expect(page.locator('[data-row] .label')).toHaveText([
    /payroll/,
    /Batch of 5 items.*1 failed.*1 completed.*3 not started/,
    /Item 2/,
    /Batch of 4 items.*2 failed.*2 completed$/,
    /Item 2.*dee/,
    'pay__4',
    /Item 4.*fay/,
    'pay__6',
    'Item 1("cy", 310000)',
    /Item 3.*eve/,
    /Item 1.*ada/,
    'alert',
  ])
  await button(page, 'Steps within item 3').click()
  await expect(row(page, 'pay__5')).toBeVisible()
  await link(page, 'pay__4').click()
  await expect(button(page, 'Retry call')).toBeVisible()

  await button(page, 'Retry call').click()
  const dialog = page.getByRole('dialog')
  await expect(dialog).toContainText(/same idempotency key1 × pay pay__4/)
  await fill(dialog, { Calls: 'step' })
  await expect(dialog).toContainText(/4 × pay.*2 × pay pay__4 \(failed\), pay__6.*after the failure.*1 × alert/)
  expect(await copiedCommand(dialog)).toContain(`retry ${id} --step pay`)
  expect(await accessibilityProblems(page)).toEqual([])
  await dialog.getByLabel('Confirm this plan').check()
  await button(dialog, 'Retry call').click()
  await expect(row(page, 'Batch of 4')).toContainText(/2 running.*2 completed/)
  await pawl.call('Execution.Terminate', { executionId: id }) // Other tests use the same queue.
})

test('a plan that has changed must be confirmed again, also in bulk', async ({ page, pawl, expected }) => {
  expected.push(/status of 4\d\d.*Restart/)
  await pawl.apply(flow('shipment', [step('bill'), step('label'), step('ship')]))
  const executionId = await pawl.start('shipment')
  const dialog = page.getByRole('dialog')
  async function stopAfter(name: string) {
    await pawl.work(name)
    await pawl.call('Execution.Terminate', { executionId })
  }
  async function confirmTwice(checkbox: string, submit: string) {
    await button(page, 'Restart').click()
    await expect(dialog).toContainText(/may repeat an effect.*1 × bill/)
    await dialog.getByLabel(checkbox).check()
    await pawl.call('Execution.Retry', { executionId })
    await stopAfter('label')
    await button(dialog, submit).click()
    await expect(dialog).toContainText(/plan has changed.*may repeat an effect.*1 × label/)
    await expect(dialog.getByLabel(checkbox)).not.toBeChecked()
    expect((await pawl.execution(executionId)).status).toBe('TERMINATED')
    await dialog.getByLabel(checkbox).check()
    await button(dialog, submit).click()
    await expect.poll(async () => (await pawl.execution(executionId)).status).toBe('RUNNING')
  }
  await stopAfter('bill')
  await page.goto(`/executions/${executionId}`)
  await confirmTwice('Confirm this plan', 'Restart')

  await stopAfter('bill')
  await page.goto(`/executions?query=workflowId=${executionId}`)
  await row(page, 'shipment').getByRole('checkbox').check()
  await confirmTwice('Include executions', 'Restart 1 execution')
})

test('parked calls are completed, failed and resumed, and an unknown outcome is listed', async ({ page, pawl }) => {
  const id = await startFunction(pawl, 'transfers')
  await pawl.call('Function.RegisterSteps', { steps: [{ name: 'wire', retries: 0, park: true }] })
  const wires = ['wire', 'wire__2', 'wire__3', 'wire__4'].map((ref, account) => stepCall(ref, { account }))
  await advance(pawl, 'transfers', { calls: wires, suspend: {} })
  for (let i = 0; i < wires.length; i++) await pawl.work('wire', 'the bank is offline')
  await page.goto(`/executions/${id}`)
  const notice = page.locator('.notice').filter({ hasText: 'your decision' })
  await expect(notice).toContainText(/4 parked calls.*the bank is offline/)
  await expect(row(page, 'wire__2')).toContainText('Parked')

  await link(row(page, 'wire__2'), 'wire__2').click()
  await act(card(page, 'wire__2'), 'Supply result', { Result: '{"receipt": 7}' }, '1 parked call.')
  await expect(card(page, 'wire__2')).toContainText(/Completed.*"receipt": 7/s)
  await act(notice, 'Fail call')
  await expect(notice).toContainText('2 parked calls')
  await button(notice, 'Resume call').click()
  const dialog = page.getByRole('dialog')
  await fill(dialog, { Calls: 'step' })
  await expect(dialog).toContainText('2 parked calls')
  expect(pawl.shell(`${await copiedCommand(dialog)} --dry-run`)).toContain('2 ')
  await button(dialog, 'Resume call').click()
  await expect(notice).toBeHidden()

  await pawl.lease('wire')
  await pawl.call('Execution.Terminate', { executionId: id })
  await expect(badge(page)).toHaveText(['Terminated'])
  await expect(page.locator('.notice').filter({ hasText: 'uncertain call' })).toContainText(/wire__3.*Idempotency key/)
})

test('a possible repeat is compared with the earlier call, and runs or gets its result', async ({ page, pawl }) => {
  const executionId = await startFunction(pawl, 'invoices')
  await advance(pawl, 'invoices', { calls: [stepCall('debit')], suspend: {} })
  await decline(pawl, 'debit')
  await advance(pawl, 'invoices', { known: 1, calls: [stepCall('mark', { status: 'failed' })], suspend: {} })
  await pawl.call('Task.Complete', { ...(await pawl.lease('mark')), output: '{"revision":7}' })
  await advance(pawl, 'invoices', { known: 2, fail: { reason: 'unpaid' } })
  await page.goto(`/executions/${executionId}`)
  await button(page, 'Retry').click()
  await expect(page.getByRole('dialog')).toContainText('Note: caught errors')
  await page.keyboard.press('Escape')

  const retry = { executionId, steps: ['debit'] }
  const { plan } = await pawl.call('Execution.Retry', { ...retry, dryRun: true })
  await pawl.call('Execution.Retry', { ...retry, confirm: plan!.digest })
  await pawl.work('debit')
  const calls = ['paid', 'sent'].map((status, i) => ({ ...stepCall(`mark__${i + 2}`, { status }), mayRepeat: 'mark' }))
  await advance(pawl, 'invoices', { known: 3, calls, suspend: {} })
  const notice = page.locator('.notice').filter({ hasText: 'your decision' })
  await expect(notice).toContainText(/Arguments of mark__2.*"paid".*Arguments of mark.*"failed".*"revision": 7/s)
  expect(await accessibilityProblems(page)).toEqual([])
  await act(notice, 'Run as new work', {}, '"paid"')
  await pawl.work('mark')

  await expect(notice).toContainText('Arguments of mark__3')
  await button(notice, 'Treat as same work').click()
  const dialog = page.getByRole('dialog')
  expect(pawl.shell(`${await copiedCommand(dialog)} --dry-run`)).toContain('1 parked call')
  await button(dialog, 'Treat as same work').click()
  await expect(notice).toBeHidden()
  await link(row(page, 'mark__3'), 'mark__3').click()
  await expect(card(page, 'mark__3')).toContainText(/Completed.*"revision": 7/s)
})
