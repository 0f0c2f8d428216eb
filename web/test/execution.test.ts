import { act, badge, button, card, copiedCommand, expect, fill, flow, link, row, step, test } from './rig'

test('a failure is understood and repaired', async ({ page, pawl }) => {
  await pawl.apply(
    { name: 'charge', retryCount: 1, retryDelaySeconds: 0 },
    flow('pay', [step('charge', { inputParameters: { cents: '${workflow.input.cents}' } })]),
  )
  const id = await pawl.start('pay', '{"cents": 12345678901234567890}')
  await page.goto(`/executions/${id}`)
  await expect(page.locator('.notice')).toContainText(/Why it is waiting.*charge.*worker/)
  await pawl.work('charge', 'no answer')
  await pawl.post(`/api/tasks/${await pawl.work('charge', 'card declined')}/log`, 'the bank said 51')
  await expect(page.getByRole('alert')).toHaveText('Step charge failed 2 times: card declined')
  await expect(row(page, 'charge').locator('.ran')).toHaveText(['1', '2'])

  await link(page, 'charge').click()
  await expect(card(page, 'charge')).toContainText(/12345678901234567890.*the bank said 51/s)
  await page.getByRole('button', { name: 'Attempt 1' }).click()
  await expect(card(page, 'charge')).toContainText('no answer')

  await act(page, 'Retry', { Reason: 'new card' }, 'Failed or canceled: charge.')
  await pawl.work('charge')
  await expect(badge(page)).toHaveText('Completed')
  await link(page, 'Graph').click()
  await expect(row(page, 'charge')).toContainText('Completed, attempt 3')
  await link(page, 'History').click()
  await expect(page.locator('.history > li')).toHaveText([/charge3 attempts/, /Retry.*new card/])
  await page.locator('summary').click()
  await expect(page.locator('details')).toContainText('charge-worker')
})

test('a rerun keeps a masked value, unless its placeholder has moved', async ({ page, pawl, expected }) => {
  const login = step('login', { inputParameters: { password: '${workflow.input.password}', tries: 1 } })
  await pawl.apply(flow('masked', [login], { maskedFields: ['password'] }))
  const id = await pawl.start('masked', { password: 'opensesame' })
  await pawl.work('login')
  await page.goto(`/executions/${id}`)
  await row(page, 'login').click()
  await button(page, 'Rerun from here').click()
  const dialog = page.getByRole('dialog')
  expected.push(/status of 400/)
  await fill(dialog, { Input: '{"moved": {"password": "***"}}' })
  await expect(dialog).toContainText(/the masked field "password".*omit the whole input/)
  await expect(button(dialog, 'Rerun from here')).toBeDisabled()
  await fill(dialog, { Input: '{"password": "***", "tries": 2}' })
  await dialog.getByLabel('Confirm this plan').check()
  await button(dialog, 'Rerun from here').click()
  const { tasks } = await pawl.call('Task.Poll', { worker: 'w', types: ['login'], timeoutMillis: 20_000 })
  expect(tasks![0].input).toContain('opensesame')
})

test('every verb does what it says, and leaves its reason', async ({ page, pawl, expected }) => {
  const steps = [step('gate', { type: 'WAIT' }), step('mail'), step('pack'), step('ship')]
  await pawl.apply(flow('verbs', steps))
  const id = await pawl.start('verbs')
  await pawl.apply(flow('verbs', [...steps, step('thank')], { version: 2 }))
  await page.goto(`/executions/${id}?view=graph`)
  await act(page, 'Pause', { Reason: 'one' })
  await expect(badge(page)).toHaveText('Paused')
  await act(page, 'Resume', { Reason: 'two' })
  await act(page, 'Upgrade', { Reason: 'three' }, 'From version 1 to 2')
  await expect(row(page, 'thank')).toBeVisible()
  await row(page, 'pack').click()
  await act(page, 'Skip', { Reason: 'four' })
  await expect(row(page, 'pack')).toContainText('Skipped')
  await act(page, 'Signal', { Output: '{"go": true}', Reason: 'five' })
  await row(page, 'mail').click()
  await act(page, 'Finish', { Reason: 'six' })
  await expect(row(page, 'ship')).toContainText('Scheduled')
  await act(page, 'Terminate', { Reason: 'seven' }, 'Open tasks: ship.')
  await button(page, 'Rerun from here').click()
  const dialog = page.getByRole('dialog')
  await fill(dialog, { Input: '{"to": "Ada"}', Reason: 'eight' })
  await expect(button(dialog, 'Rerun from here')).toBeEnabled()
  await dialog.getByLabel('Confirm this plan').check()
  await button(dialog, 'Rerun from here').click()
  await expect(dialog).toBeHidden()
  await expect(row(page, 'mail')).toContainText('Scheduled')

  await button(page, 'Terminate').click()
  await page.getByLabel('Reason').fill(`Ada's "$HOME"`)
  pawl.shell(await copiedCommand(page.getByRole('dialog')))
  await page.keyboard.press('Escape')
  await link(page, 'Close').click()
  await button(page, 'Restart').click()
  await fill(dialog, { Reason: 'ten' })
  await expect(dialog).toContainText('discards the corrected input')
  await dialog.getByLabel('Confirm this plan').check()
  await button(dialog, 'Restart').click()
  await expect(dialog).toBeHidden()
  await expect(card(page, 'Trace').locator('.remark')).toHaveText([
    'ten',
    `Ada's "$HOME"`,
    'eight',
    'seven',
    'six',
    'five',
    'four',
    'three',
    'two',
    'one',
  ])
  expect(pawl.shell(await copiedCommand(page.locator('.summary')))).toContain('RUNNING')

  expected.push(/status of 404/)
  await act(page, 'Terminate')
  await act(page, 'Delete')
  await expect(page).toHaveURL('/executions')
  await page.goBack()
  await expect(page.getByRole('alert')).toContainText(id)
})

test('a refusal stands in the dialog, and what was typed stays', async ({ page, pawl, expected }) => {
  expected.push(/status of 400/)
  await pawl.apply(flow('final', [step('gate', { type: 'WAIT' })], { restartable: false }))
  await page.goto(`/executions/${await pawl.start('final')}`)
  const dialog = page.getByRole('dialog')
  await button(page, 'Signal').click()
  await dialog.getByLabel('Output').fill('{oops')
  await button(dialog, 'Signal').click()
  await expect(dialog.getByRole('alert')).toContainText('output')
  await expect(dialog.getByLabel('Output')).toHaveValue('{oops')
  await dialog.getByLabel('Output').fill('{}')
  await button(dialog, 'Signal').click()
  await button(page, 'Restart').click()
  await expect(dialog.getByRole('alert')).toContainText('restartable')
  await expect(button(dialog, 'Restart')).toBeDisabled()
})

test('the waterfall nests children and iterations, folds idle time and zooms', async ({ page, pawl }) => {
  await pawl.apply(
    flow('inner', [step('deep', { type: 'WAIT' })]),
    flow('outer', [
      step('twice', { type: 'DO_WHILE', loopCondition: '$.twice.iteration < 2', loopOver: [step('lap')] }),
      step('child', { type: 'SUB_WORKFLOW', subWorkflowParam: { name: 'inner' } }),
    ]),
  )
  const id = await pawl.start('outer')
  await pawl.work('lap')
  await pawl.work('lap')
  await page.goto(`/executions/${id}`)
  const labels = page.locator('.label a')
  await expect(labels).toHaveText(['twice', 'lap__1', 'lap__2', 'child', 'deep'])
  await button(page, 'Steps within twice').click()
  await expect(labels).toHaveText(['twice', 'child', 'deep'])
  await expect(row(page, 'deep').locator('.fold').last()).toBeVisible()
  await page.getByLabel('Collapse idle time').uncheck()
  await expect(row(page, 'deep').locator('.fold')).toHaveCount(0)
  const brush = page.locator('.brush')
  await brush.dragTo(brush, { sourcePosition: { x: 290, y: 9 }, targetPosition: { x: 340, y: 9 } })
  await expect(row(page, 'twice').locator('.ran')).toHaveCount(0)
  await button(page, 'Reset').click()
  await expect(row(page, 'twice').locator('.ran')).toHaveCount(1)
  await brush.press('+')
  await expect(button(page, 'Reset')).toBeVisible()

  await card(page, 'Related executions').locator('li a').click()
  await expect(page.locator('h1')).toHaveText('inner')
  await link(page, 'Parent').click()
  await link(page, 'All children').click()
  await expect(page.locator('[data-row]')).toHaveText([/inner/])
})

test('what users wrote is text', async ({ page, pawl }) => {
  const markup = '<img src=x><b>bold</b>'
  await pawl.apply(
    { name: 'echo', retryCount: 0 },
    flow('markup', [step('echo', { taskReferenceName: '<b>ref</b>' })], { description: markup }),
  )
  const id = await pawl.start('markup', { [markup]: markup })
  await pawl.work('echo', markup)
  for (const path of ['/', '/executions', '/definitions/markup', `/executions/${id}`, `/executions/${id}?view=graph`]) {
    await page.goto(path)
    await expect(page.locator('main')).toContainText(markup)
    await expect(page.locator('main b, main img')).toHaveCount(0)
  }
})

test('an execution links to its trace only with a web address', async ({ page, pawl }) => {
  await pawl.apply(flow('traced', [step('traced_step')]))
  const id = await pawl.start('traced')
  await page.goto(`/executions/${id}`)
  await expect(button(page, 'Copy execution ID')).toBeVisible()
  await expect(button(page, 'Copy trace ID')).toHaveCount(0)

  const traceId = '0af7651916cd43dd8448eb211c80319c'
  const web = `https://traces.example/trace/${traceId}`
  for (const traceUrl of [undefined, 'javascript:void(0)//https://', web]) {
    await page.route('**/Inspect', async (route) => {
      const json = await (await route.fetch()).json()
      await route.fulfill({ json: { ...json, execution: { ...json.execution, traceId, traceUrl } } })
    })
    await page.reload()
    await expect(button(page, 'Copy trace ID')).toBeVisible()
    await expect(page.locator('.summary')).toContainText(traceId)
    await expect(link(page, traceId)).toHaveCount(traceUrl === web ? 1 : 0)
  }
  await expect(link(page, traceId)).toHaveAttribute('href', web)
  await page.unrouteAll({ behavior: 'ignoreErrors' })
})
