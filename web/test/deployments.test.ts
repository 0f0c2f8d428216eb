import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { join } from 'node:path'
import {
  accessibilityProblems,
  act,
  badge,
  button,
  copiedCommand,
  expect,
  fill,
  link,
  type Pawl,
  row,
  test,
} from './rig'

// Files with equal flags share a server. This file needs its own, where no other program owns its names.
test.use({ flags: '--log-level=error --example=false --nodes=1' })

const python = join(import.meta.dirname, '../../sdk/python/.venv/bin/python')
const cleanups: (() => unknown)[] = []
test.afterEach(() => cleanups.splice(0).forEach((cleanup) => cleanup()))

/** Starts a worker of the Python SDK, waits until it serves its build, and returns a function that kills it. */
async function deploy(pawl: Pawl, name: string) {
  const worker = spawn(python, [join(import.meta.dirname, 'shop.py')], {
    env: { ...process.env, PAWL_ADDR: new URL(pawl.urls[0]).host, PAWL_BUILD: name },
  })
  let log = ''
  worker.stderr.on('data', (chunk) => (log += chunk))
  const kill = () => worker.kill('SIGKILL')
  cleanups.push(kill)
  await expect(async () => {
    const { builds } = await pawl.call('Build.List')
    expect(
      builds?.some((b) => b.name === name && !b.unserved),
      log,
    ).toBe(true)
  }).toPass({ timeout: 60_000, intervals: [100] })
  return kill
}

test('a canary is compared, promoted, rolled back, repaired and deleted', async ({ page, pawl, expected }) => {
  expected.push(/status of 4\d\d.*BuildService\/Promote/)
  const [good, bad] = ['shop/91c0', 'shop/4f2a']
  const dialog = page.getByRole('dialog')
  const start = async (build: string, order: object) =>
    (await pawl.call('Execution.Start', { name: 'checkout', build, input: JSON.stringify(order) })).executionId!
  async function finish(build: string, cents: number) {
    const id = await start(build, { cents })
    await expect.poll(async () => (await pawl.execution(id)).ended).toBeDefined()
    return id
  }
  await page.goto('/deployments')
  await expect(page.locator('main')).toContainText('PAWL_BUILD=shop/v1')
  await deploy(pawl, good)
  const killBad = await deploy(pawl, bad)
  await act(row(page, good), 'Promote')
  await finish(good, 1) // This execution precedes the canary, so the comparison omits it.
  await act(row(page, bad), 'Start canary')
  await expect(row(page, good)).toContainText('Current95%')
  const waiting = await start(bad, { cents: 1, parcels: 1 })
  const [retried, rerun, bulk] = await Promise.all([500, 500, 500, 1].map((cents) => finish(bad, cents)))
  await finish(good, 500)
  await act(row(page, bad), 'Set share', { Percent: '20' })
  await expect(page.getByRole('group', { name: 'Canary' })).toContainText(/20%.*75%3 failed of 4.*s1 completed/)
  await expect(page.getByRole('group', { name: 'Current' })).toContainText(/80%.*0%0 failed of 1.*s1 completed/)
  expect(await accessibilityProblems(page)).toEqual([])
  for (const [name, rows] of [
    ['3 failed', 3],
    ['1 execution', 1],
  ] as const) {
    await link(page, name).click()
    await expect(row(page, 'checkout')).toHaveCount(rows)
    await page.goBack()
  }

  await act(page, 'End canary')
  await expect(row(page, bad)).toContainText('Draining0%')
  await act(row(page, bad), 'Promote')
  await expect(row(page, good)).toContainText(/Drained.*Can be stopped/)
  await expect(link(row(page, bad), '0 tasks')).toBeVisible() // The waiting function is suspended.
  killBad()
  await act(row(page, good), 'Roll back', {}, `go to ${good} instead of ${bad}`)
  await expect(page.locator('.notice')).toContainText(/shop\/4f2a has no worker.*pawl build drain shop\/4f2a/)
  await button(row(page, bad), 'Promote').click()
  await expect(dialog.getByRole('alert')).toContainText('has no worker')
  await expect(button(dialog, 'Promote')).toBeDisabled()
  await dialog.getByLabel(/^Skip the worker check/).check()
  await expect(button(dialog, 'Promote')).toBeEnabled()
  await button(dialog, 'Close').click()
  await button(page, 'Drain').click()
  await expect(dialog).toContainText(`pawl build drain ${bad}`)
  await button(dialog, 'Close').click()

  await pawl.call('Execution.Signal', { executionId: waiting, ref: 'shipped', output: '{"result":"today"}' })
  await row(page, bad).getByRole('link', { name: /task/ }).click()
  await expect(row(page, 'checkout')).toHaveCount(1)
  await page.goto('/queues/checkout.v1')
  await expect(link(page, `${bad}:checkout.v1`)).toBeVisible()
  await page.goto(`/executions/${waiting}`)
  await expect(link(page, bad)).toBeVisible()
  async function moveToGood(operation: string) {
    await button(page, operation).click()
    await fill(dialog, { Build: good })
    await expect(dialog).toContainText('Warning: the plan cannot know which calls the new code adds')
    await dialog.getByLabel('Confirm this plan').check()
    await button(dialog, operation).click()
  }
  await moveToGood('Upgrade')
  await expect(badge(page)).toHaveText(['Completed'])

  await page.goto('/executions?query=workflowId=' + bulk)
  await page.getByLabel('Select all matches').check()
  await button(page, 'Retry').click()
  await fill(dialog, { Build: good })
  await dialog.getByLabel('Include executions').check()
  await button(dialog, 'Retry 1 execution').click()
  await expect.poll(() => pawl.execution(bulk)).toMatchObject({ status: 'COMPLETED', build: good })

  await page.goto(`/executions/${rerun}`)
  await link(row(page, 'charge'), 'charge').click()
  await button(page, 'Rerun from here').click()
  await fill(dialog, { Build: good })
  expect(await copiedCommand(dialog)).toContain(`--build ${good}`)
  await expect(dialog).toContainText(`moves to build ${good} without a replay check`)
  await dialog.getByLabel('Confirm this plan').check()
  expected.push(/status of 404.*TaskService\/(Get|Logs)/) // The rerun deletes the selected task.
  await button(dialog, 'Rerun from here').click()
  await expect(badge(page)).toHaveText(['Completed'])

  await page.goto(`/executions/${retried}`)
  await moveToGood('Retry')
  await expect(badge(page)).toHaveText(['Completed'])
  await link(page, good).click()
  await act(row(page, bad), 'Delete')
  await expect(page.locator('[data-row]')).toHaveText([/shop\/91c0.*Current100%/])
})

test('a serverless build shows the status of its waker', async ({ page, pawl }) => {
  const name = 'reports/7e1d'
  let response = JSON.stringify({ type: 'pawl.wake.result', build: name })
  const endpoint = createServer((_, res) => res.end(response)).listen(0, '127.0.0.1')
  cleanups.push(() => endpoint.close())
  await once(endpoint, 'listening')
  const url = `http://127.0.0.1:${(endpoint.address() as AddressInfo).port}`
  const configuration = { url, secret: '${workflow.secrets.WAKE}' }
  await pawl.call('Setting.PutSecret', { name: 'WAKE', value: 'a-secret-for-the-test-endpoint' })
  await pawl.call('Integration.Put', { source: JSON.stringify({ name: 'reports', type: 'webhook', configuration }) })
  await pawl.call('Build.Register', { name, functions: [{ name: 'report', version: 1, protocol: 2 }] })
  await pawl.call('Build.SetWaker', { name, sink: 'webhook:reports', max: 4 })
  await page.goto('/deployments/reports')
  await act(page, 'Promote')
  await expect(row(page, name)).toContainText(/Current.*0 of 4 running/)
  await expect(page.locator('.notice')).toHaveCount(0)

  response = 'Not deployed'
  await pawl.start('report')
  await expect(page.locator('.notice')).toContainText(/cannot wake.*pawl build wake \S+ --sink webhook:reports --max 4/)
})

test('a rollback that removes code in use can be forced, and shows its blockers', async ({ page, pawl, expected }) => {
  expected.push(/status of 4\d\d.*BuildService\/Promote/)
  const [older, newer] = ['post/1', 'post/2']
  const endpoint = createServer((_, res) => res.end(JSON.stringify({ type: 'pawl.wake.result', build: older })))
  cleanups.push(() => endpoint.close())
  await once(endpoint.listen(0, '127.0.0.1'), 'listening')
  const configuration = { url: `http://127.0.0.1:${(endpoint.address() as AddressInfo).port}`, secret: 'a-test-secret' }
  await pawl.call('Integration.Put', { source: JSON.stringify({ name: 'post', type: 'webhook', configuration }) })
  const functions = ['send', 'track'].map((name) => ({ name, version: 1, protocol: 2 }))
  await pawl.call('Build.Register', { name: older, functions: functions.slice(0, 1) })
  await pawl.call('Build.SetWaker', { name: older, sink: 'webhook:post' })
  await pawl.call('Build.Register', { name: newer, functions })
  for (const name of [older, newer]) await pawl.call('Build.Promote', { name, force: true })
  const schedule = { name: 'yearly', cronExpression: '0 0 0 1 7 *', startWorkflowRequest: { name: 'track' } }
  await pawl.call('Schedule.Put', { source: JSON.stringify(schedule) })

  await page.goto('/deployments/post')
  await button(row(page, older), 'Roll back').click()
  const dialog = page.getByRole('dialog')
  await expect(dialog.getByRole('alert')).toContainText('removes code that is still in use')
  await dialog.getByLabel('Force').check()
  await button(dialog, 'Roll back').click()
  await expect(page.locator('.builds')).toContainText(/post\/2 has code that is still in use.*yearly/)
})

test('a canary that stalls looks broken, and its step options can be read', async ({ page, pawl }) => {
  const [good, bad] = ['shop/a1', 'shop/b2']
  await Promise.all([deploy(pawl, good), deploy(pawl, bad)])
  await pawl.call('Build.Promote', { name: good })
  await pawl.call('Build.Promote', { name: bad, percent: 20 })
  for (const [build, cents] of [
    [good, 1],
    [bad, 1],
    [bad, -1],
    [bad, -1],
    [bad, -1],
  ] as const)
    await pawl.call('Execution.Start', { name: 'checkout', build, input: JSON.stringify({ cents }) })

  await page.goto('/deployments/shop')
  const canary = page.getByRole('group', { name: 'Canary' })
  await expect(canary).toContainText(/0 failed of 1.*75%3 stalled, 0 parked of 4/)
  await expect(page.getByRole('alert')).toContainText(`${bad} is less healthy`)
  await expect(row(page, bad)).toContainText('3 stalled')
  expect(await accessibilityProblems(page)).toEqual([])
  await button(row(page, bad), 'Promote').click()
  const dialog = page.getByRole('dialog')
  await expect(dialog).toContainText('problems in 3 of 4 executions (3 stalled)')
  await button(dialog, 'Close').click()
  await link(canary, '3 stalled').click()
  await expect(row(page, 'checkout')).toHaveCount(3)

  await page.goto('/task-types/charge')
  await expect(page.locator('main')).toContainText(/come from the code of build shop\/a1.*No retries/)
})

test('a canary of a service of steps shows that it gets no remote step calls', async ({ page, pawl }) => {
  for (const name of ['mail/1', 'mail/2']) await pawl.call('Build.Register', { name, steps: [{ name: 'notify' }] })
  await pawl.call('Build.Promote', { name: 'mail/1', skipWorkerCheck: true })
  await pawl.call('Build.Promote', { name: 'mail/2', percent: 90, skipWorkerCheck: true })
  await page.goto('/deployments/mail')
  await expect(row(page, 'mail/2')).toContainText('90%No remote calls')
  await button(row(page, 'mail/2'), 'Set share').click()
  await expect(page.getByRole('dialog')).toContainText('a canary gets no remote step calls')
})

test('named applications show their workers, their owners and missing compensations', async ({ page, pawl }) => {
  for (const name of ['payments', 'store']) {
    const worker = spawn(python, [join(import.meta.dirname, 'services.py')], {
      env: { ...process.env, PAWL_ADDR: new URL(pawl.urls[0]).host, PAWL_BUILD: name },
    })
    cleanups.push(() => worker.kill('SIGKILL'))
    await expect
      .poll(async () => (await pawl.call('Build.List', { application: name })).applications?.[0].workers, {
        timeout: 60_000,
      })
      .toHaveLength(1)
  }
  const executionId = await pawl.start('order', { cents: 500 })
  await expect
    .poll(async () => (await pawl.call('Execution.Explain', { id: executionId })).reasons?.map(({ kind }) => kind))
    .toContain('signal')
  await pawl.call('Execution.Cancel', { executionId })
  await page.goto(`/executions/${executionId}`)
  await expect(page.locator('main')).toContainText(
    /1 remote call without a compensation.*lacks the compensation refund/,
  )
  expect(await accessibilityProblems(page)).toEqual([])

  await link(page, 'store').click()
  await expect(row(page, 'update_status')).toContainText('payments')
  await expect(row(page, 'order')).toContainText('Connected')
  await expect(page.locator('main')).not.toContainText('No builds yet')
  expect(await accessibilityProblems(page)).toEqual([])
  await link(page, '1 worker').click()
  await expect(link(row(page, 'order.v1'), 'store')).toBeVisible()
})
