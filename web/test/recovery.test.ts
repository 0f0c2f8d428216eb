// Final cancellations, hanging steps, keyed children and supplied results of forward-only functions.
import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { join } from 'node:path'
import type { Page } from '@playwright/test'
import { accessibilityProblems, act, badge, button, copiedCommand, expect, fill, type Pawl, row, test } from './rig'

// These flags differ from those of the other files, so the stalled executions stay in their own cluster.
test.use({ flags: '--example=false --nodes=1 --log-level=error' })

let worker: ChildProcess
let hanging: string

test.beforeAll(async ({ pawl }) => {
  const python = join(import.meta.dirname, '../../sdk/python/.venv/bin/python')
  worker = spawn(python, [join(import.meta.dirname, 'recovery.py')], {
    env: { ...process.env, PAWL_ADDR: new URL(pawl.urls[0]).host },
  })
  let log = ''
  worker.stderr!.on('data', (chunk) => (log += chunk))
  await expect(async () => {
    expect((await pawl.call('Definition.List')).definitions ?? [], log).toHaveLength(6)
  }).toPass({ timeout: 60_000, intervals: [100] })
  // The step must run for a minute before the last test, so it starts first.
  hanging = await pawl.start('nightly_archive')
})

test.afterAll(async () => {
  if (worker.kill('SIGKILL')) await once(worker, 'exit')
})

const notice = (page: Page, text: string) => page.locator('main > .notice').filter({ hasText: text })
const finalBox = (page: Page) => page.getByRole('dialog').getByRole('checkbox', { name: /^Final/ })

const waitForReason = (pawl: Pawl, id: string, kind: string) =>
  expect
    .poll(async () => (await pawl.call('Execution.Explain', { id })).reasons?.map((reason) => reason.kind))
    .toContain(kind)

async function startWaiting(pawl: Pawl, name: string) {
  const id = await pawl.start(name)
  await waitForReason(pawl, id, 'signal')
  return id
}

/** Runs monthly_fee to its end, and returns its ID and that of its keyed child. */
async function chargeFee(pawl: Pawl, key: string, declined: boolean) {
  const parent = await pawl.start('monthly_fee', { key, declined })
  await expect.poll(async () => (await pawl.execution(parent)).ended).toBeTruthy()
  const { executions } = await pawl.call('Execution.List', { query: `key = ${key}` })
  return { parent, child: executions![0].id! }
}

/** Returns the bodies of the page's later requests to a method, except dry runs. */
function changesBy(page: Page, method: string) {
  const bodies: { final?: boolean; once?: boolean }[] = []
  page.on('request', (request) => {
    if (request.url().endsWith(`/${method}`) && !request.postDataJSON().dryRun) bodies.push(request.postDataJSON())
  })
  return bodies
}

test('a function that has caught a plain cancellation offers a final one', async ({ page, pawl }) => {
  await page.goto(`/executions/${await startWaiting(pawl, 'stubborn_payment')}`)
  await button(page, 'Cancel').click()
  const dialog = page.getByRole('dialog')
  await expect(finalBox(page)).toBeChecked()
  await expect(dialog).toContainText('A clean-up that is not shielded does not run.')
  expect(await copiedCommand(dialog)).toContain('--final')
  expect(await accessibilityProblems(page)).toEqual([])
  await finalBox(page).uncheck()
  await button(dialog, 'Cancel the execution').click()

  const caught = notice(page, 'caught a cancellation')
  await expect(caught).toContainText('If it must stop, run Final cancel.')
  await button(caught, 'Final cancel').click()
  await button(dialog, 'Cancel the execution').click()
  await expect(badge(page)).toHaveText(['Canceled'])
  await expect(notice(page, 'Calls after the final cancellation')).toContainText('pay_second_provider')
  await expect(caught.getByRole('button')).toHaveCount(0)
  await expect(notice(page, 'Why it is waiting')).toHaveCount(0)
  expect(await accessibilityProblems(page)).toEqual([])

  await page.goto('/executions')
  await page
    .getByRole('combobox', { name: /search/i })
    .first()
    .fill('caughtC')
  await expect(page.getByRole('option', { name: /caughtCancellations/ })).toBeVisible()
})

test('a bulk cancellation is either final or sent once', async ({ page, pawl }) => {
  const id = await startWaiting(pawl, 'stubborn_payment')
  const [sent, dialog] = [changesBy(page, 'Bulk'), page.getByRole('dialog')]
  for (const final of [false, true]) {
    await page.goto(`/executions?query=workflowId = ${id}`)
    await page.getByLabel('Select all matches').check()
    await button(page, 'Cancel').click()
    await expect(finalBox(page)).toBeChecked()
    await finalBox(page).setChecked(final)
    expect((await copiedCommand(dialog)).match(/--final|--once/g)).toEqual([final ? '--final' : '--once'])
    await button(dialog, 'Cancel 1 execution').click()
    await expect(dialog).toContainText('Applied to 1 execution')
    expect(sent.at(-1)).toMatchObject({ final, once: !final })
  }
  await expect.poll(async () => (await pawl.execution(id)).status).toBe('TERMINATED')
})

test('the cancel dialogs work in a cluster without final cancellations', async ({ page, pawl }) => {
  const { features } = await pawl.call('Function.Features')
  await page.route('**/Features', (route) =>
    route.fulfill({ json: { features: features!.filter((name) => name !== 'cancel_final') } }),
  )
  const [single, bulk, dialog] = [changesBy(page, 'Cancel'), changesBy(page, 'Bulk'), page.getByRole('dialog')]
  await page.goto(`/executions/${await startWaiting(pawl, 'await_reply')}`)
  await button(page, 'Cancel').click()
  await expect(button(dialog, 'Cancel the execution')).toBeEnabled()
  await expect(finalBox(page)).toHaveCount(0)
  await button(dialog, 'Cancel the execution').click()
  await expect(badge(page)).toHaveText(['Canceled'])

  await page.goto(`/executions?query=workflowId = ${await startWaiting(pawl, 'await_reply')}`)
  await page.getByLabel('Select all matches').check()
  await button(page, 'Cancel').click()
  await button(dialog, 'Cancel 1 execution').click()
  await expect(dialog).toContainText('Applied to 1 execution')
  expect([...single, ...bulk]).toMatchObject([{ final: false }, { final: false, once: true }])
})

test('an operator confirms that a completed step of a failed keyed child left no effect', async ({ page, pawl }) => {
  await chargeFee(pawl, 'may', true)
  const { parent, child } = await chargeFee(pawl, 'may', true)
  await page.goto(`/executions/${parent}`)
  await expect(notice(page, 'from an earlier execution')).toBeVisible()
  await notice(page, 'from an earlier execution').getByTitle(child).click()
  const blocking = notice(page, 'A completed step prevents a new attempt')
  await expect(blocking).toContainText('run Resolve › It did not happen.')
  const dialog = page.getByRole('dialog')
  await button(page, 'Delete').click()
  await expect(dialog).toContainText(/This keyed child may have left effects.*does the work again.*safely/)
  await button(dialog, 'Go back').click()

  await button(blocking, 'Resolve').click()
  await dialog.getByRole('radio', { name: /It did not happen.*can then run the step again/ }).check()
  await button(dialog, 'Resolve').click()
  await expect(dialog.locator('input[type=checkbox]:invalid')).toHaveCount(1)
  expect(await accessibilityProblems(page)).toEqual([])
  await dialog.getByLabel('The step only reads').check()
  await button(dialog, 'Resolve').click()
  await expect(blocking).toHaveCount(0)
  await button(page, 'Delete').click()
  await expect(button(dialog, 'Delete')).toBeEnabled()
  await expect(dialog).not.toContainText('keyed child')
  expect((await pawl.execution((await chargeFee(pawl, 'may', false)).parent)).status).toBe('COMPLETED')
})

test('the delete dialogs warn of a keyed child that has completed', async ({ page, pawl }) => {
  const { parent, child } = await chargeFee(pawl, 'june', false)
  const dialog = page.getByRole('dialog')
  await page.goto(`/executions?query=workflowId IN (${parent}, ${child})`)
  await page.getByLabel('Select all matches').check()
  await button(page, 'Delete').click()
  await expect(dialog).toContainText('The selection has 1 keyed child.')
  await page.goto(`/executions/${child}`)
  await act(page, 'Delete', {}, 'This keyed child has completed.')
})

test('a waiting step that did not happen waits for other arguments', async ({ page, pawl }) => {
  await page.goto(`/executions/${await pawl.start('apply_tariff')}`)
  await button(page, 'Resolve').click()
  const dialog = page.getByRole('dialog')
  await dialog.getByRole('radio', { name: /It did not happen.*other arguments/ }).check()
  await expect(dialog.getByRole('checkbox')).toHaveCount(0)
  await button(dialog, 'Resolve').click()
  await expect(notice(page, 'Stalled at read_tariff')).toContainText('may call it with other arguments')
})

test('a supplied result is checked against its type, and can be replaced', async ({ page, pawl, expected }) => {
  expected.push(/status of 400.*Resolve/)
  await page.goto(`/executions/${await pawl.start('apply_tariff')}`)
  await button(page, 'Resolve').click()
  const dialog = page.getByRole('dialog')
  await dialog.getByLabel('Supply a result').check()
  await expect(dialog).toContainText(/The code expects \{.*"discount"/)
  await fill(dialog, { Result: '"r-17"' })
  await expect(dialog.locator('.notice.bad')).toBeVisible()
  await expect(button(dialog, 'Resolve')).toBeDisabled()
  await fill(dialog, { Result: '{"total": 800}' })
  await expect(dialog).toContainText(/Check the result: .*discount/)
  await expect(dialog.getByText('Check the result')).toBeInViewport()
  await expect(dialog.locator('input[type=checkbox]:invalid')).toHaveCount(1)
  await dialog.getByLabel('Supply it anyway').check()
  await button(dialog, 'Resolve').click()

  const supplied = notice(page, 'The supplied result may be wrong')
  await expect(supplied).toContainText('run Resolve › Supply a result.')
  await button(supplied, 'Resolve').click()
  await dialog.getByLabel('Supply a result').check()
  await fill(dialog, { Result: '{"total": 800, "discount": 300}' })
  await button(dialog, 'Resolve').click()
  await expect(badge(page)).toHaveText(['Completed'])
})

test('an unreadable signal is shown, also after the execution has finished', async ({ page, pawl }) => {
  const executionId = await startWaiting(pawl, 'await_reply')
  await page.goto(`/executions/${executionId}`)
  await act(page, 'Signal', { Payload: '"seven"' })
  await expect(notice(page, 'Unreadable signal')).toContainText('could not read 1 signal named "reply"')
  await expect(notice(page, 'Unreadable signal')).toContainText('deliver the signal with Redeliver instead')
  await button(notice(page, 'Unreadable signal'), 'Redeliver').click()
  expect(await copiedCommand(page.getByRole('dialog'))).toMatch(/^pawl execution resolve \S+ --call \S+ --again /)
  await button(page.getByRole('dialog'), 'Redeliver').click()
  await expect(page.getByText('Resolve again reply')).toBeVisible()
  // The code is unchanged, so the wait keeps the signal a second time.
  await waitForReason(pawl, executionId, 'unreadable_signal')
  await pawl.call('Execution.Signal', { executionId, ref: 'reply', output: '{"result":7}' })
  await expect(badge(page)).toHaveText(['Completed'])
  await expect(notice(page, 'Unreadable signal')).toContainText('The wait has ended')
  await expect(notice(page, 'Why it is waiting')).toHaveCount(0)
})

test('an operator abandons an attempt that hangs, which is not a stall', async ({ page }) => {
  await page.goto(`/executions/${hanging}`)
  await expect(row(page, 'upload_archive')).toBeVisible()
  const banner = notice(page, 'running for over a minute')
  await expect(banner).toContainText('If it hangs, run Resolve › Abandon the attempt.', { timeout: 90_000 })
  await expect(page.locator('main')).not.toContainText('Stalled')
  await expect(button(page, 'Retry')).toHaveCount(0)
  await button(banner, 'Resolve').click()
  const dialog = page.getByRole('dialog')
  await dialog.getByLabel('Abandon the attempt').check()
  expect(await copiedCommand(dialog)).toContain('--abandon')
  await button(dialog, 'Resolve').click()
  await expect(badge(page)).toHaveText(['Completed'])
})
