import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import type { Page } from '@playwright/test'
import { failFamily, stack } from './family'
import {
  accessibilityProblems,
  act,
  badge,
  button,
  card,
  expect,
  fill,
  flow,
  link,
  Pawl,
  retype,
  row,
  step,
} from './rig'
import { account, identity, logInAtProvider, openWith, pasteToken, test } from './secure'

test.use({ flags: '--example=false --secure' })

const waits = (name: string) => flow(name, [step('gate', { type: 'WAIT' })])
const heading = (page: Page) => page.getByRole('heading', { level: 1 })
const singleSignOn = (page: Page) => link(page, 'Sign in with Example SSO')
const cookieOf = async (page: Page) => (await page.context().cookies()).find(({ name }) => name === '__Host-pawl')

test('a user signs in at the provider, returns to the requested page, and signs out', async ({ page, pawl }) => {
  const headers = (await page.goto('/executions?status=FAILED'))!.headers()
  expect(headers['content-security-policy']).toContain("frame-ancestors 'none'")
  expect(headers).toMatchObject({ 'x-content-type-options': 'nosniff', 'referrer-policy': 'same-origin' })
  await expect(singleSignOn(page)).toBeVisible()
  expect(await accessibilityProblems(page)).toEqual([])
  await singleSignOn(page).click()
  await logInAtProvider(page, 'bob')
  await expect(identity(page)).toContainText(/bob.*developer/i)
  await expect(page).toHaveURL(`${pawl.urls[0]}/executions?status=FAILED`)
  expect(page.url()).toMatch(/^https:/)
  await identity(page).getByRole('button').first().click()
  await expect(page.getByRole('dialog')).toContainText(/user:sso\/bob.*sso\/payments.*definition\.write/)
  await button(page, 'Close').click()
  const cookie = (await cookieOf(page))!
  expect(cookie).toMatchObject({ httpOnly: true, secure: true })
  await button(page, 'Sign out').click()
  await expect(page).toHaveURL('/login')
  await expect(singleSignOn(page)).toBeVisible()
  expect(await cookieOf(page)).toBeUndefined()
  await expect(new Pawl(pawl.urls, cookie.value).call('Definition.List')).rejects.toThrow('unauthenticated')
})

test('a failed sign-in at the provider shows its reason', async ({ page }) => {
  await page.goto('/login')
  await singleSignOn(page).click()
  await logInAtProvider(page, 'carol')
  await expect(page.getByRole('alert')).toContainText('user:sso/carol')
})

test('a pasted token starts a session, and scripts cannot read it', async ({ page, pawl }) => {
  const token = await account(pawl, 'paster', ['viewer'])
  await page.goto('/login?return=/queues')
  await pasteToken(page, token.replace(/.{8}$/, '00000000'))
  await expect(page.getByRole('alert')).toContainText('unknown')
  await pasteToken(page, token)
  await expect(page).toHaveURL('/queues')
  await page.reload()
  await expect(identity(page)).toContainText('pasterviewer')
  const readable = await page.evaluate(() => JSON.stringify([localStorage, sessionStorage, document.cookie]))
  expect(readable + (await page.content())).not.toContain(token.slice(-16))
  await button(page, 'Sign out').click()
  await expect(heading(page)).toHaveText('Sign in to Pawl')
  await new Pawl(pawl.urls, token).call('Definition.List') // an account's token outlives the session
})

/** For each role, the pages of the menu that it can read. The other pages must explain the missing permission. */
const work = [
  'Executions',
  'Definitions',
  'Deployments',
  'Queues',
  'Human tasks',
  'Schedules',
  'Events',
  'Integrations',
  'Secrets',
]
const readable = { viewer: work, operator: work, developer: work, monitor: ['Cluster'], worker: [], nobody: [] }

// The page fixture fails a test if the browser logs a 403, so these pages also send no request that the node refuses.
test('each role sees the pages that it may read, and no errors', async ({ page, pawl }) => {
  for (const [role, pages] of Object.entries<string[]>(readable)) {
    await openWith(page, await account(pawl, `a-${role}`, role === 'nobody' ? [] : [role]), '/')
    await expect(page.locator('main')).toContainText(pages.length ? 'do not allow you to view' : 'pawl grant viewer')
    await expect(page.getByRole('link', { name: /^(Access|Audit log)$/ })).toHaveCount(0)
    for (const name of [...work, 'Cluster']) {
      await link(page.getByRole('navigation', { name: 'Console' }), name).click()
      await expect(heading(page)).toContainText(name)
      await expect(page.locator('main'), `${role}, ${name}`).toContainText(
        pages.includes(name) ? 'Live' : 'This requires the permission',
      )
      await expect(page.getByRole('alert')).toHaveCount(0)
    }
  }
  await page.goto('/audit')
  await expect(page.locator('main')).toContainText('requires the permission audit.read')
})

test('actions are disabled with the reason until a role allows them', async ({ page, pawl }) => {
  await pawl.apply(waits('invoice'), waits('payroll'))
  const id = await pawl.start('invoice')
  await openWith(page, await account(pawl, 'reader', ['viewer']), `/executions/${id}`)
  for (const [name, permission] of [
    ['Terminate', /execution\.operate/],
    ['Signal', /execution\.signal/],
  ] as const) {
    await expect(button(page, name)).toBeDisabled()
    await expect(button(page, name)).toHaveAttribute('title', permission)
  }
  await pawl.call('Access.PutBinding', { binding: { subject: 'account:reader', role: 'starter', patterns: ['inv*'] } })
  await page.goto('/definitions/payroll')
  await expect(button(page, 'Start')).toHaveAttribute('title', /only for inv\*/)
  await expect(button(page, 'Edit')).toBeDisabled()
  await page.goto('/definitions/invoice')
  await act(page, 'Start')
  await expect(page.locator('.summary')).toContainText('Started byaccount:reader')
  await pawl.call('Access.PutBinding', { binding: { subject: 'account:reader', role: 'operator' } })
  await page.evaluate(() => document.dispatchEvent(new Event('visibilitychange')))
  await act(page, 'Pause', { Reason: 'lunch' })
  await expect(card(page, 'Trace')).toContainText('by account:reader')
})

test('changing a build requires definition.write', async ({ page, pawl }) => {
  await pawl.call('Build.Register', { name: 'mail/a', steps: [{ name: 'send_mail' }] })
  await openWith(page, await account(pawl, 'on-call', ['viewer']), '/deployments')
  for (const name of ['Promote', 'Start canary', 'Delete']) {
    await expect(button(page, name)).toBeDisabled()
    await expect(button(page, name)).toHaveAttribute('title', /definition\.write/)
  }
})

test('a policy is read, operated and edited with different permissions', async ({ page, pawl }) => {
  const policy = { policy: 'guarded', taskTypes: ['guarded'], concurrency: 1 }
  await pawl.apply(policy)
  await openWith(page, await account(pawl, 'watcher', ['viewer']), '/policies/guarded')
  await expect(card(page, 'Usage')).toContainText('All tasks')
  await expect(button(page, 'Open circuit')).toHaveAttribute('title', /execution\.operate/)
  await expect(button(page, 'Edit')).toHaveAttribute('title', /definition\.write/)
  await openWith(page, await account(pawl, 'tuner', ['admin']), '/policies/guarded')
  await act(page, 'Edit', { Document: JSON.stringify({ ...policy, concurrency: 2 }) })
  await expect(row(page, 'Revision 2')).toContainText('by account:tuner')
  await act(page, 'Open circuit')
  await expect(card(page, 'Usage')).toContainText('Opened by account:tuner')
})

test('an expired session keeps the text of an open dialog', async ({ page, pawl }) => {
  const lasting = await account(pawl, 'author', ['developer'])
  await openWith(page, lasting, '/schemas')
  await button(page, 'New schema').click()
  const document = JSON.stringify({ name: 'unsaved', version: 1, type: 'JSON', data: {} })
  await page.getByLabel('Document').fill(document)
  // The short-lived token replaces the cookie only now, so that a slow machine cannot miss its lifetime.
  const brief = await account(pawl, 'author', [], [], '1')
  await page.context().addCookies([{ name: '__Host-pawl', value: brief, url: pawl.urls[0], secure: true }])
  await expect(page.locator('.login')).toContainText('Your session has ended')
  await expect(page.getByRole('dialog')).toBeHidden()
  await pasteToken(page, lasting)
  await expect(page.getByLabel('Document')).toHaveValue(document)
  await button(page.getByRole('dialog'), 'Create schema').click()
  await expect(row(page, 'unsaved')).toBeVisible()
})

test('a revoked login keeps the draft in the editor while the user signs in again', async ({ page, pawl, context }) => {
  await page.goto('/editor')
  await singleSignOn(page).click()
  await logInAtProvider(page, 'bob')
  const editor = page.getByLabel('Definition in YAML or JSON')
  await expect(page.locator('.notice.good')).toBeVisible()
  await pawl.call('Access.RevokeToken', { subject: 'user:sso/bob' })
  await retype(editor, JSON.stringify(waits('draft')))
  await expect(page.locator('.login')).toContainText('keeps your unsaved changes')
  const [tab] = await Promise.all([context.waitForEvent('page'), singleSignOn(page).click()])
  await logInAtProvider(tab, 'bob')
  await act(page, 'Register', {}, 'draft version 1')
  await expect(heading(page)).toHaveText('draft')
})

test('an account is created, and its token is used, disabled and revoked', async ({ page, pawl }) => {
  await openWith(page, pawl.token!, '/access')
  await button(page, 'New account').click()
  const dialog = page.getByRole('dialog')
  await fill(dialog, { Name: 'mailer', Role: 'worker', Patterns: 'email*, sms', 'Token lifetime': '7' })
  await button(dialog, 'Create account').click()
  await expect(dialog).toContainText('expires in 7 days')
  await button(dialog, 'Copy PAWL_TOKEN').click()
  const token = await page.evaluate(() => navigator.clipboard.readText())
  expect(await accessibilityProblems(page)).toEqual([])
  await button(dialog, 'Done').click()
  const poll = (type: string) => new Pawl(pawl.urls, token).call('Task.Poll', { worker: 'w', types: [type] })
  await poll('email_eu')
  await expect(poll('charge')).rejects.toThrow('permission_denied')
  await link(page, 'mailer').click()
  await expect(card(page, 'Tokens')).toContainText(/Expires soon.*in (6 d 23 h|7 d)/)
  expect(await page.content()).not.toContain(token.slice(-16))
  await act(page, 'Disable')
  await expect(badge(page)).toHaveText('Disabled')
  await expect(poll('sms')).rejects.toThrow('disabled')
  await act(page, 'Enable')
  await poll('sms')
  await act(page, 'Revoke')
  await expect(poll('sms')).rejects.toThrow('revoked')
  await button(page, 'New token').click()
  await fill(dialog, { 'Token lifetime': 'never' })
  await button(dialog, 'Create token').click()
  await button(dialog, 'Done').click()
  await expect(card(page, 'Tokens')).toContainText(/Active.*Never/)
  expect(await accessibilityProblems(page)).toEqual([])
  await act(page, 'Delete')
  await expect(page).toHaveURL('/access')
  await expect(page.locator('table')).not.toContainText('mailer')
})

test('a custom role is granted to each kind of subject, removed and deleted', async ({ page, pawl }) => {
  await account(pawl, 'auditor', [])
  await openWith(page, pawl.token!, '/access/roles')
  await button(page, 'New role').click()
  const dialog = page.getByRole('dialog')
  await fill(dialog, { Name: 'inspector' })
  await dialog.getByLabel('audit.read').check()
  await button(dialog, 'Create role').click()
  await link(page, 'inspector').click()
  for (const fields of [
    { 'Grant to': 'account', Account: 'auditor' },
    { 'Grant to': 'cert', 'Certificate name': 'spiffe://example/audit' },
    { 'Grant to': 'group', Group: 'legal' },
    { 'Grant to': 'user', 'User ID': 'dave' },
  ] as Record<string, string>[])
    await act(page, 'Grant role', { ...fields, Role: 'inspector' })
  await expect(page.locator('[data-row] td:first-child')).toHaveText([
    'account:auditor',
    'cert:spiffe://example/audit',
    'group:sso/legal',
    'user:sso/dave',
  ])
  const allowed = async (subject: string) =>
    !!(await pawl.call('Access.Can', { subject, permission: 'audit.read' })).allowed
  await act(row(page, 'user:sso/dave'), 'Remove')
  expect([await allowed('account:auditor'), await allowed('user:sso/dave')]).toEqual([true, false])
  await link(page, 'Roles').click()
  await act(row(page, 'inspector'), 'Delete')
  expect(await allowed('account:auditor')).toBe(false)
})

test('the audit log is filtered and paged, and links to the changed objects', async ({ page, pawl }) => {
  const clerk = new Pawl(pawl.urls, await account(pawl, 'clerk', ['developer']))
  await clerk.apply(waits('audited'))
  const executionIds = await Promise.all(Array.from({ length: 55 }, () => clerk.start('audited')))
  await clerk.call('Execution.Bulk', { verb: 'PAUSE', executionIds })
  await openWith(page, pawl.token!, '/audit')
  const { chains } = await pawl.call('Audit.Status')
  await expect(card(page, 'Chains and sink')).toContainText(
    chains!.find(({ name }) => name === 'work')!.head!.slice(0, 16),
  )
  await fill(page.getByRole('form'), { Chain: 'work', Subject: 'clerk', From: '2020-01-01T00:00' })
  await button(page, 'Filter').click()
  await expect(row(page, 'account:clerk')).toHaveCount(50)
  await link(page, 'Next page').click()
  await expect(row(page, 'account:clerk')).toHaveCount(6)
  await button(row(page, 'definition.put'), 'Show').click()
  await expect(page.getByRole('dialog')).toContainText(/127\.0\.0\.1.*Apply/)
  await button(page, 'Close').click()
  await link(page, 'audited version 1').click()
  await expect(page).toHaveURL('/definitions/audited?version=1')
  await page.goBack()
  await link(page, executionIds[0]).click()
  await expect(badge(page)).toHaveText('Paused')
})

test('the audit page sets a sink and shows its progress', async ({ page, pawl }) => {
  const hook = createServer((_, response) => response.end())
    .listen(0, '127.0.0.1')
    .unref()
  await once(hook, 'listening')
  const url = `http://127.0.0.1:${(hook.address() as AddressInfo).port}/`
  await pawl.call('Integration.Put', {
    source: JSON.stringify({ name: 'siem', type: 'webhook', configuration: { url } }),
  })
  await openWith(page, pawl.token!, '/audit?action=audit.sink')
  await act(page, 'Set sink', { Sink: 'webhook:siem' })
  await expect(row(page, 'audit.sink')).toContainText('webhook:siem')
  await expect(row(card(page, 'Chains and sink'), 'Access, logins')).toContainText('Up to date')
  await act(page, 'Set sink', { Sink: '' })
  await expect(card(page, 'Chains and sink')).toContainText('Without a sink')
})

test('an administrator reviews logins and providers, and changes the mode', async ({ page, pawl, expected }) => {
  expected.push(/status of 4\d\d.*SetMode/)
  await page.goto('/access')
  await singleSignOn(page).click()
  await logInAtProvider(page, 'alice')
  for (const [name, text] of [
    ['Accounts', 'Enabled'],
    ['Roles', 'Built-in'],
    ['Bindings', 'group:sso/admins'],
    ['Logins', '(this session)'],
    ['Providers', 'Example SSO'],
    ['Audit log', 'user:sso/alice'],
  ]) {
    await link(page, name).click()
    await expect(row(page, text).first()).toBeVisible()
    expect.soft(await accessibilityProblems(page), name).toEqual([])
  }
  await page.goto('/access/providers')
  await button(page, 'Show').click()
  await expect(page.getByRole('dialog')).toContainText(/discovery.*Subject claimsub.*Groups claimgroups/)
  await page.goto('/access/mode')
  await act(page, 'Switch to open mode')
  await expect(link(page, 'Not secured')).toBeVisible()
  const anonymous = new Pawl(pawl.urls)
  await anonymous.call('Definition.List')
  await expect(row(page, 'DefinitionService/List')).toContainText('No token')
  expect.soft(await accessibilityProblems(page), 'Mode').toEqual([])
  await button(page, 'Enforce').click()
  const dialog = page.getByRole('dialog')
  await button(dialog, 'Enforce').click()
  await expect(dialog.getByRole('alert')).toBeVisible()
  await dialog.getByLabel('Enforce even').check()
  await button(dialog, 'Enforce').click()
  await expect(card(page, 'Access mode')).toContainText('Enforced')
  await expect(anonymous.call('Definition.List')).rejects.toThrow('unauthenticated')
  await link(page, 'Logins').click()
  await act(row(page, '(this session)'), 'Revoke', {}, 'your session will end')
  await expect(page.locator('.login')).toContainText('Your session has ended')
})

test('a viewer sees the stack trace of a child unless the child or the parent masks it', async ({ page, pawl }) => {
  await openWith(page, await account(pawl, 'support', ['viewer']), '/executions')
  for (const masked of ['', 'payment', 'billing']) {
    await page.getByRole('combobox', { name: 'Search' }).fill((await failFamily(pawl, masked)).root)
    await page.keyboard.press('Enter')
    await expect(page.getByRole('alert')).toContainText('Step charge_card failed: CardError: declined')
    await expect(page.getByRole('alert').getByText(stack)).toHaveCount(masked ? 0 : 1)
    await page.goBack()
  }
})
