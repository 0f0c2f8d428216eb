// Entities, requests, callbacks, delayed starts and the retry of a child.
import type { AdvanceReport, NewCall, RegisterFunctionRequest, Report } from '../src/api/types'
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
  link,
  type Pawl,
  row,
  test,
} from './rig'

test.use({ flags: '--example=false --nodes=1' })

const advance = (report: AdvanceReport): Report => ({ advance: { protocol: 2, ...report } })
const waitFor = (call: NewCall): Report => advance({ calls: [{ ref: call.name, ...call }], suspend: {} })

const register = (pawl: Pawl, request: RegisterFunctionRequest) =>
  expect(() => pawl.call('Function.Register', { version: 1, protocol: 2, ...request })).toPass({ timeout: 20_000 })

test('an entity is called, inspected, set and deleted', async ({ page, pawl, expected }) => {
  expected.push(/status of 4\d\d.*EntityService\/Set/)
  const [name, key, dialog] = ['Account.deposit', '42.0', page.getByRole('dialog')]
  await register(pawl, { name, entity: 'Account' })
  await pawl.start(name, { entityKey: 42 }) // A search for the other key also finds this call.
  await runFunction(pawl, name, advance({ return: { output: '{}', entityState: '{"cents":20}' } }))
  await page.goto('/entities')
  await link(page, 'Account').click()
  await act(page, 'Call method', { 'Entity key': key, Input: '{"cents": 9007199254740993}' })
  await expect(card(page, 'Data')).toContainText('9007199254740993')
  await link(page, `Account ${key}`).click()
  await pawl.start(name, { entityKey: key })
  await expect(card(page, 'Open calls').locator('[data-row]')).toHaveText([/^Holds the lockdeposit/, /^1deposit/])
  await expect(button(page, 'Set state')).toBeDisabled()
  await runFunction(pawl, name, advance({ return: { output: '{}', entityState: '{"cents":500}' } }))
  await expect(card(page, 'State')).toContainText('"cents": 500')
  await expect(row(card(page, 'Past calls'), 'Completed')).toBeVisible()
  expect(await accessibilityProblems(page)).toEqual([])

  await runFunction(pawl, name, advance({ fail: { reason: 'the account is frozen' } }))
  await expect(card(page, 'Past calls').locator('[data-row]')).toHaveText([/^Failed/, /^Completed/])
  await row(page, 'the account is frozen').getByRole('link').click()
  await expect(page.locator('.page-head button')).toHaveText(['Restart', 'Delete'])
  await page.goto('/entities/Account?prefix=4')
  await expect(row(page, key)).toContainText('{"cents":500}')
  await link(page, key).click()

  await button(page, 'Set state').click()
  await fill(dialog, { State: '{"cents": 600}' })
  pawl.shell(await copiedCommand(dialog))
  await expect(page.locator('main')).toContainText('"cents": 600')
  await button(dialog, 'Set state').click()
  await expect(dialog.getByRole('alert')).toContainText('revision')
  await page.keyboard.press('Escape')
  await act(page, 'Set state', { State: '{"cents": 700}' })
  await expect(card(page, 'State')).toContainText('"cents": 700')
  await act(page, 'Delete', {}, 'Past calls keep copies')
  await expect(card(page, 'State')).toContainText('No state is stored')
})

test('a request and its target link to each other, and a read request cannot run again', async ({ page, pawl }) => {
  await register(pawl, { name: 'cart', requests: [{ name: 'add_item' }] })
  const executionId = await pawl.start('cart')
  await page.goto(`/executions/${executionId}`)
  await act(page, 'Send request', { Payload: '"caviar"' })
  await expect(page.locator('h1')).toHaveText('cart.add_item')
  await button(page, 'Cancel').click()
  await expect(page.getByRole('dialog').locator('footer .actions button')).toHaveText([
    'Keep the request',
    'Cancel the request',
  ])
  await button(page, 'Cancel the request').click()
  await act(page, 'Retry')
  await expect(badge(page)).toHaveText('Running')
  await page
    .locator('.summary')
    .getByRole('link', { name: /^cart / })
    .click()
  await expect(card(page, 'Unread requests')).toContainText('caviar')
  await card(page, 'Unread requests').getByRole('link').click()

  const handBack: Report = { progress: {} }
  await runFunction(pawl, 'cart', waitFor({ kind: 'CALL_KIND_REQUEST', name: 'add_item' }), handBack)
  const { request } = (await pawl.call('Function.Calls', { executionId })).journal!.calls![0]
  const [name, input] = ['reply.add_item', '{"error":{"type":"SoldOut","message":"caviar is sold out"}}']
  const calls: NewCall[] = [{ kind: 'CALL_KIND_REPLY', name, ref: name, request, input, rejects: true }]
  await runFunction(pawl, 'cart', advance({ known: 1, calls, return: { output: '{}' } }))
  await expect(page.getByRole('alert')).toHaveText('SoldOut: caviar is sold out')
  await expect(page.locator('.page-head button')).toHaveText(['Delete'])

  await page.goto(`/executions/${executionId}`)
  await link(page, name).click()
  await expect(card(page, name)).toContainText('SoldOut')
  await expect(button(page, 'Rerun from here')).toHaveCount(0)
  await card(page, name).locator('.facts').getByRole('link').click()
  await expect(page.locator('h1')).toHaveText('cart.add_item')
})

test('a delayed function ignores a duplicate signal, begins early and gets its callback', async ({ page, pawl }) => {
  const dialog = page.getByRole('dialog')
  await register(pawl, { name: 'review' })
  await page.goto('/definitions/review')
  await act(page, 'Start', { Delay: '7200' })
  await expect(badge(page)).toHaveText(['Running', 'Delayed'])
  await expect(page.locator('.empty')).toHaveText('No step has started.')
  await button(page, 'Signal').click()
  await fill(dialog, { Name: 'comment', 'Deduplication key': 'c-1' })
  pawl.shell(await copiedCommand(dialog))
  await button(dialog, 'Signal').click()
  await expect(dialog).toContainText('The signal was ignored')
  await page.keyboard.press('Escape')

  await act(page, 'Begin now')
  await runFunction(pawl, 'review', waitFor({ kind: 'CALL_KIND_CALLBACK', name: 'callback', key: 'handle' }))
  await act(page, 'Complete callback', { Payload: '{"approved": true}' })
  await link(page, 'callback').click()
  await expect(card(page, 'callback')).toContainText(/Completed.*"approved": true/s)
})

test('a child whose failure its parent has handled is retried after a confirmation', async ({ page, pawl }) => {
  const dialog = page.getByRole('dialog')
  await register(pawl, { name: 'payment' })
  await startFunction(pawl, 'purchase')
  await runFunction(pawl, 'purchase', waitFor({ kind: 'CALL_KIND_CHILD', name: 'payment' }))
  await runFunction(pawl, 'payment', advance({ fail: { reason: 'declined' } }))
  await runFunction(pawl, 'purchase', advance({ known: 1, return: { output: '{}' } }))
  const { executions } = await pawl.call('Execution.List', { definition: 'payment' })
  await page.goto(`/executions/${executions![0].id}`)
  await button(page, 'Retry').click()
  await expect(dialog).toContainText('may repeat an effect')
  await dialog.getByLabel('Confirm this plan').check()
  await button(dialog, 'Retry').click()
  await expect(badge(page)).toHaveText('Running')
})
