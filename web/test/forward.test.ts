// Forward-only functions of the Python SDK, on a secure node.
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
  link,
  type Pawl,
  row,
  test,
} from './rig'
import { account, openWith } from './secure'

test.use({ flags: '--example=false --nodes=1 --secure', ignoreHTTPSErrors: true })

const python = join(import.meta.dirname, '../../sdk/python/.venv/bin/python')
let worker: ChildProcess | undefined

async function stopWorker() {
  if (worker?.kill()) await once(worker, 'exit')
}

async function deploy(pawl: Pawl, fixed = false) {
  await stopWorker()
  worker = spawn(python, [join(import.meta.dirname, 'forward.py')], {
    env: { ...process.env, PAWL_ADDR: new URL(pawl.urls[0]).host, PAWL_TOKEN: pawl.token, FIXED: fixed ? '1' : '' },
  })
  let log = ''
  worker.stderr!.on('data', (chunk) => (log += chunk))
  await expect(async () => {
    expect((await pawl.call('Definition.List')).definitions ?? [], log).toHaveLength(5)
  }).toPass({ timeout: 60_000, intervals: [100] })
}

test.beforeAll(({ pawl }) => deploy(pawl))
test.afterAll(stopWorker)
test.beforeEach(({ expected }) => void expected.push(/status of 401/))

const notice = (page: Page, text: string) => page.locator('main > .notice').filter({ hasText: text })
const commands = (page: Page) => page.locator('.page-head button')

test('the Start dialog has a form, and shows a rejection at its field', async ({ page, pawl, expected }) => {
  expected.push(/status of 400.*Start/)
  await openWith(page, pawl.token!, '/definitions/quote')
  await button(page, 'Start').click()
  const dialog = page.getByRole('dialog')
  await expect(dialog).toContainText('Quotes the delivery of an order.')
  await fill(dialog, {
    'order.cents': '0',
    'order.address.street': 'Main Street 1',
    'order.address.postcode': '12345',
    'order.tags': '[',
  })
  await expect(dialog.locator('textarea:invalid')).toHaveCount(1)
  await fill(dialog, { 'order.tags': '' })
  await button(dialog, 'Start').click()
  await expect(dialog.getByLabel(/^order.cents.*exclusiveMinimum 0/)).toBeFocused()
  expect(await accessibilityProblems(page)).toEqual([])

  await button(dialog, 'Edit as JSON').click()
  const json = await dialog.getByLabel('Input').inputValue()
  expect(JSON.parse(json)).toEqual({ order: { cents: 0, address: { street: 'Main Street 1', postcode: '12345' } } })
  await fill(dialog, { Input: '{"other": 1}' })
  await expect(button(dialog, 'Edit as a form')).toBeDisabled()
  await fill(dialog, { Input: json.replace('0', '900') })
  await button(dialog, 'Edit as a form').click()
  await fill(dialog, { 'order.speed': 'express' })
  await button(dialog, 'Start').click()
  await expect(row(page, 'answer')).toBeVisible()
  await expect(notice(page, 'Why it is waiting')).toContainText(/answer at \w+\.py:\d+: /)
  await expect(commands(page)).toHaveText(['Signal', 'Pause', 'Upgrade', 'Cancel', 'Terminate'])
  await act(page, 'Signal', { Payload: '"yes"' })
  await expect(card(page, 'Data')).toContainText('express to 12345: yes')
})

test('an operator resolves the call of a child, and a viewer cannot', async ({ page, pawl }) => {
  const path = `/executions/${await pawl.start('payroll', { cents: 900 })}`
  await openWith(page, await account(pawl, 'reader', ['viewer']), path)
  const stall = notice(page, 'Stalled at wire in payout')
  await expect(button(stall, 'Resolve')).toBeDisabled()
  await expect(button(stall, 'Resolve')).toHaveAttribute('title', /execution.operate/)

  await openWith(page, await account(pawl, 'oncall', ['operator']), path)
  await expect(row(page, 'payout').first()).toContainText('Child')
  await link(row(page, 'wire'), 'wire').click()
  await expect(button(card(page, 'wire'), 'Resolve')).toBeEnabled()
  await expect(page.getByRole('button', { name: /Retry|Resume call|Fail call|Finish/ })).toHaveCount(0)
  await button(stall, 'Resolve').click()
  const dialog = page.getByRole('dialog')
  await expect(dialog.locator('.decisions span')).toHaveText([
    'Supply a result',
    'Fail the call',
    'Run it again',
    'It did not happen',
  ])
  await expect(dialog.getByRole('radio', { checked: true })).toHaveCount(0)
  await dialog.getByLabel('Supply a result').check()
  await fill(dialog, { Result: '"tx-17"' })
  expect(await accessibilityProblems(page)).toEqual([])
  await button(dialog, 'Resolve').click()
  await expect(badge(page)).toHaveText(['Completed'])
  await link(page, 'Close').click()
  await expect(card(page, 'Data')).toContainText('tx-17')
})

test('the copied command fails a call with its last error', async ({ page, pawl }) => {
  await openWith(page, pawl.token!, `/executions/${await pawl.start('payout', { cents: 900 })}`)
  await button(page, 'Resolve').click()
  await page.getByLabel('Fail the call').check()
  const line = await copiedCommand(page.getByRole('dialog'))
  pawl.shell(`PAWL_TOKEN=${pawl.token} ${line.replace('https://', '')}`)
  await expect(badge(page)).toHaveText(['Failed'])
  await expect(page.locator('main > .notice.bad')).toContainText('the bank did not respond')
  await expect(commands(page)).toHaveText(['Delete'])
})

test('a stall shows its next attempt, and a canceled execution shows its effects', async ({ page, pawl }) => {
  const executionId = await pawl.start('reminder', { cents: 900 })
  await expect(async () => {
    await pawl.call('Execution.Retry', { executionId })
    expect((await pawl.execution(executionId)).stalledAt).toBe('notify')
  }).toPass({ timeout: 60_000, intervals: [100] })
  await openWith(page, pawl.token!, `/executions/${executionId}`)
  await expect(notice(page, 'Stalled at notify')).toContainText(/Next attemptin \d+ min/)
  await expect(commands(page)).toHaveText(['Retry', 'Signal', 'Pause', 'Upgrade', 'Cancel', 'Terminate'])
  await act(page, 'Retry', { Reason: 'the quota was raised' }, 'same idempotency keys')
  await expect(card(page, 'Trace')).toContainText('the quota was raised')
  await act(page, 'Cancel')
  await expect(notice(page, 'Remaining effects')).toContainText('charge')
  await expect(commands(page)).toHaveText(['Delete'])
  await link(row(page, 'charge'), 'charge').click()
  await expect(card(page, 'charge')).toContainText('Completed')
  await expect(page.locator('main')).not.toContainText(/rerun|restart|uncertain/i)

  const unknown = page.getByRole('listitem').filter({ hasText: /^wire.*Idempotency key/ })
  await button(unknown, 'Resolve').click()
  const dialog = page.getByRole('dialog')
  await expect(dialog.locator('.decisions span')).toHaveText(['It happened', 'It did not happen'])
  await dialog.getByLabel('It did not happen').check()
  await button(dialog, 'Resolve').click()
  await expect(dialog).toBeHidden()
  await expect(unknown).toHaveCount(0)
  await expect(notice(page, 'Remaining effects')).not.toContainText('wire')
})

test('one button retries all executions at a broken step, and lists the skipped ones', async ({ page, pawl }) => {
  const ids = await Promise.all([100, 200, 300].map((cents) => pawl.start('checkout', { cents })))
  const wired = await pawl.start('checkout', { cents: 400, by_wire: true })
  await openWith(page, pawl.token!, `/executions/${ids[0]}`)
  const stall = notice(page, 'Stalled at ship')
  await expect(stall).toContainText(/NameError: name 'adress' is not defined.*forward.py.*4 executions/s)
  await expect(stall).toContainText('Fix the cause, and run Retry.')
  await expect(stall).not.toContainText(/The function is stalled|Last error/)
  await expect(page.locator('main')).not.toContainText(/pawl (task|execution)|Resume call/)
  expect(await accessibilityProblems(page)).toEqual([])
  await link(stall, '4 executions').click()
  await expect(row(page, 'Stalled')).toHaveCount(4)
  await page.getByLabel('Select all matches').check()
  await expect(page.locator('.card > header button')).toHaveText(['Pause', 'Resume', 'Retry', 'Cancel', 'Terminate'])
  await page.goBack()

  await pawl.call('Execution.Signal', { executionId: wired, ref: 'answer', output: '{"result":"yes"}' })
  await expect.poll(async () => (await pawl.execution(wired)).parkedCalls).toBe(2)
  await deploy(pawl, true)
  await button(stall, 'Retry all 4').click()
  const dialog = page.getByRole('dialog')
  await expect(dialog).toContainText('skipped in 1 execution')
  await expect(dialog).not.toContainText(/plan|confirm/i)
  await button(dialog, 'Retry 4 executions').click()
  await expect(dialog).toContainText(/Applied to 4 executions.*skipped in 1 execution/)
  for (const id of ids) await expect.poll(async () => (await pawl.execution(id)).status).toBe('COMPLETED')
  await dialog.getByTitle(wired).click()
  await expect(notice(page, 'Stalled at')).toHaveText([/^Stalled at wire/])

  await link(page, '1 execution').click()
  await page.getByLabel('Select all matches').check()
  await button(page, 'Cancel').click()
  await button(dialog, 'Cancel 1 execution').click()
  await expect.poll(async () => (await pawl.execution(wired)).status).toBe('TERMINATED')
})
