import {
  accessibilityProblems,
  act,
  badge,
  button,
  card,
  copiedCommand,
  expect,
  flow,
  link,
  type Pawl,
  row,
  step,
  test,
} from './rig'

const documentOf = (document: object) => ({ Document: JSON.stringify(document) })

/** Registers a workflow of one step and a policy by tenant, all with one name. It returns the policy. */
async function tenants(pawl: Pawl, name: string, rules: object) {
  const policy = { policy: name, taskTypes: [name], key: '${workflow.input.tenant}', ...rules }
  await pawl.apply({ name, retryCount: 5, retryDelaySeconds: 0 }, flow(name, [step(name)]), policy)
  return policy
}

test('a policy shows its rules and keys, and its circuits are opened and closed', async ({ page, pawl }) => {
  await tenants(pawl, 'text', {
    concurrency: 1,
    overrides: { acme: { concurrency: 2 } },
    circuitBreaker: { failures: 2, openSeconds: 600 },
  })
  const id = await pawl.start('text', { tenant: 'down' })
  await pawl.work('text', 'no route')
  await pawl.work('text', 'no route')
  for (const tenant of ['busy', 'busy']) await pawl.start('text', { tenant })
  await pawl.lease('text')
  await pawl.start('text')

  await page.goto(`/executions/${id}`)
  await link(page, 'View policy').click()
  await expect(page).toHaveURL('/policies/text?key=down')
  const keys = card(page, 'Busiest keys')
  await expect(keys.locator('[data-row]')).toHaveText([/Breaker open.*2 of the last 2 .* probe starts in \d+ min/])
  await link(page, 'Policies').click()
  await expect(row(page, 'text')).toContainText(/1 breaker open13.*concurrency 1/)
  await link(page, 'text').click()
  await expect(row(keys, 'busy')).toContainText('At its limit1 of 11')
  await expect(card(page, 'Rules')).toContainText(
    /At most 1 task can run at a time for each key.*2 of the last 20 attempts.*acme: concurrency 2/,
  )
  expect(await accessibilityProblems(page)).toEqual([])

  await act(row(keys, 'down'), 'Close circuit')
  await expect(row(keys, 'down')).toContainText('Breaker closed')
  await act(row(keys, '(empty key)'), 'Open circuit', { Duration: '2h', Reason: 'no tenant' })
  await expect(row(keys, '(empty key)')).toContainText(/On hold.*\(no tenant\)\. The hold ends in 1 h 59 min/)
  await expect(row(keys, 'down')).toContainText('Breaker closed')
  await button(row(keys, '(empty key)'), 'Close circuit').click()
  pawl.shell(await copiedCommand(page.getByRole('dialog')))
  await page.keyboard.press('Escape')
  await expect(row(keys, '(empty key)')).toContainText('Breaker closed')

  await act(page, 'Open circuit', { Reason: 'maintenance' }, 'tasks of all keys wait')
  await expect(badge(page)).toHaveText('On hold')
  await expect(page.locator('.notice')).toContainText('(maintenance). The hold lasts until you close it.')
  await act(page, 'Close circuit')
  await expect(badge(page)).toHaveText('Active')
})

test('an edit has a dry run, does not overwrite a newer revision, and is rolled back', async ({
  page,
  pawl,
  expected,
}) => {
  expected.push(/status of 40[04]/)
  const policy = await tenants(pawl, 'render', { concurrency: 3 })
  for (const tenant of ['a', 'a', 'a']) await pawl.start('render', { tenant })
  await page.goto('/policies/render')
  const dialog = page.getByRole('dialog')
  await button(page, 'Edit').click()
  const yaml = await dialog.getByLabel('Document').inputValue()
  expect(yaml).toMatch(/^policy: render$/m)
  await expect(dialog).toContainText('Edit the document to preview the change.')
  for (const [document, problem] of [
    [{ ...policy, concurency: 1 }, 'concurency'],
    [{ ...policy, policy: 'other' }, 'must remain the policy render'],
  ] as const) {
    await dialog.getByLabel('Document').fill(JSON.stringify(document))
    await expect(dialog.getByRole('alert')).toContainText(problem)
    await expect(button(dialog, 'Save')).toBeDisabled()
  }
  await dialog.getByLabel('Document').fill(JSON.stringify({ ...policy, concurrency: 1 }))
  await expect(dialog).toContainText(/- concurrency: 3\+ concurrency: 1.*Of 3 open tasks, 2 would have to wait/)
  await pawl.apply({ ...policy, concurrency: 4 })
  await button(dialog, 'Save').click()
  await expect(dialog.getByRole('alert')).toContainText('revision 2')
  await page.keyboard.press('Escape')

  const [rules, revisions] = [card(page, 'Rules'), card(page, 'Revisions')]
  await expect(rules).toContainText('At most 4 tasks')
  await act(page, 'Edit', { Document: yaml.replace('concurrency: 3', 'concurrency: 1 # for now'), Reason: 'overload' })
  await expect(row(revisions, 'Revision 3')).toContainText(/Current · overload.*- concurrency: 4\+ concurrency: 1/)
  await revisions.getByText('Revision 1').click()
  await act(row(revisions, 'Revision 1'), 'Roll back', {}, '2 would be released')
  await expect(rules).toContainText('At most 3 tasks')

  await act(page, 'Delete')
  await expect(page).toHaveURL('/policies')
  await page.goBack()
  await expect(row(revisions, 'Revision 5')).toContainText('Deleted')
  await revisions.getByText('Revision 3').click()
  await act(row(revisions, 'Revision 3'), 'Roll back')
  await expect(rules).toContainText('At most 1 task')
})

test('a task type has revisions', async ({ page, pawl }) => {
  await pawl.apply({ name: 'bill', retryCount: 1 })
  await page.goto('/task-types/bill')
  await act(page, 'Edit', { ...documentOf({ name: 'bill', retryCount: 9 }), Reason: 'outage' }, '+ retryCount: 9')
  await expect(row(page, 'Revision 2')).toContainText('outage')
  await page.getByText('Revision 1').click()
  await button(page, 'Roll back').click()
  pawl.shell(await copiedCommand(page.getByRole('dialog')))
  await expect(card(page, 'Effective settings')).toContainText('1 retry')
})

test('a new policy debounces starts, and a superseded execution links to the newer one', async ({ page, pawl }) => {
  await pawl.apply(flow('reindex', [step('index')]))
  await page.goto('/policies')
  const policy = { policy: 'quiet', workflows: ['reindex'], key: '${workflow.input.doc}', debounce: { seconds: 600 } }
  await act(page, 'New policy', documentOf(policy))
  await button(page, 'New policy').click()
  await page.getByLabel('Document').fill(JSON.stringify({ ...policy, concurrency: 1 }))
  await expect(page.getByRole('alert')).toHaveText('The policy quiet already exists.')

  const older = await pawl.start('reindex', { doc: 'a' })
  const newer = await pawl.start('reindex', { doc: 'a' })
  await page.goto(`/executions/${older}`)
  await expect(badge(page)).toHaveText(['Terminated', 'Superseded'])
  await page.getByRole('link', { name: /^reindex / }).click()
  await expect(page).toHaveURL(`/executions/${newer}`)
  await link(page, 'View policy').click()
  await expect(row(page, 'Debounced')).toContainText('The newest execution begins in')
})

test('Retry now ends a retry delay, also in a sub-workflow', async ({ page, pawl }) => {
  await pawl.apply(
    { name: 'slow', retryCount: 1, retryDelaySeconds: 3600 },
    flow('inner', [step('slow')]),
    flow('outer', [step('child', { type: 'SUB_WORKFLOW', subWorkflowParam: { name: 'inner', version: 1 } })]),
  )
  await page.goto(`/executions/${await pawl.start('outer')}`)
  await expect(button(page, 'Pause')).toBeVisible()
  await expect(button(page, 'Retry now')).toBeHidden()
  await pawl.work('slow', 'down')
  await act(page, 'Retry now')
  await pawl.work('slow')
  await expect(badge(page)).toHaveText('Completed')
})

test('a canceled execution shows its compensations', async ({ page, pawl }) => {
  const undone = (name: string) => step(name, { pawl: { compensation: { name: `undo_${name}` } } })
  await pawl.apply({ name: 'undo_hotel', retryCount: 0 }, flow('trip', [undone('hotel'), undone('car'), step('fly')]))
  const id = await pawl.start('trip')
  await pawl.work('hotel')
  await pawl.work('car')
  await page.goto(`/executions/${id}`)
  await act(page, 'Cancel', {}, 'These compensations will run:undo_car undoes carundo_hotel undoes hotel')
  await expect(badge(page)).toHaveText(['Running', 'Compensating'])
  await expect(row(page, 'car_compensation')).toBeVisible()
  await expect(page.getByRole('button', { name: /^(Cancel|Upgrade)$/ })).toHaveCount(0)
  await link(page, 'Graph').click()
  await expect(row(page, 'car')).toContainText('Compensating')
  await pawl.work('undo_car')
  await pawl.work('undo_hotel', 'the booking is locked')
  await expect(page.getByRole('alert')).toContainText('hotel_compensation: the booking is locked')
  await expect(row(page, 'car')).toContainText('Compensated')
  await expect(row(page, 'hotel')).toContainText('Compensation failed')
  await expect(button(page, 'Retry')).toBeHidden()
  await link(page.getByRole('group', { name: 'Compensations' }), 'car_compensation').click()
  await expect(card(page, 'car_compensation')).toContainText('Worker task (compensation)')
})

test('the reason for a hold has a command that releases a key with awkward characters', async ({ page, pawl }) => {
  await tenants(pawl, 'fax', { concurrency: 1 })
  const tenant = `O'Neil & $(echo "Sons")`
  await pawl.call('Policy.Open', { name: 'fax', key: tenant })
  await page.goto(`/executions/${await pawl.start('fax', { tenant })}`)
  const reason = page.locator('.notice').filter({ hasText: 'Why it is waiting' })
  await button(reason, 'Copy command').click()
  const line = await page.evaluate(() => navigator.clipboard.readText())
  await expect(reason.locator('code')).toHaveText(line)
  pawl.shell(`PAWL_ADDR=${new URL(pawl.urls[0]).host} ${line}`)
  await expect(reason).toContainText('No worker is polling')
})
