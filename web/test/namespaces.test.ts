import type { Page } from '@playwright/test'
import { accessibilityProblems, act, badge, button, expect, flow, link, Pawl, row, step } from './rig'
import { account, logInAtProvider, openWith, test } from './secure'

test.use({ flags: '--example=false --secure --nodes=1' })

const waits = (name: string) => flow(name, [step('gate', { type: 'WAIT' })])
const selector = (page: Page) => page.getByRole('combobox', { name: 'Namespace' })

/** Creates a namespace, and returns a client for it. */
async function create(pawl: Pawl, name: string, maxOpen?: string) {
  await pawl.call('Namespace.Create', { name, maxOpen, description: `The ${name} team` })
  return new Pawl([`${pawl.urls[0]}/ns/${name}`], pawl.token)
}

test('the selector appears with a second namespace, and a switch shows only its data', async ({ page, pawl }) => {
  await pawl.apply(waits('of_default'))
  await openWith(page, pawl.token!, '/definitions')
  await expect(row(page, 'of_default')).toBeVisible()
  await expect(selector(page)).toHaveCount(0)

  await (await create(pawl, 'shipping')).apply(waits('of_shipping'))
  await selector(page).selectOption('shipping')
  await expect(page).toHaveURL('/ns/shipping/definitions')
  await expect(row(page, 'of_shipping')).toBeVisible()
  await expect(row(page, 'of_default')).toHaveCount(0)
  await expect(page).toHaveTitle('Definitions · shipping · Pawl')

  await page.goBack()
  await expect(row(page, 'of_default')).toBeVisible()
  await expect(selector(page)).toHaveValue('default')
  await link(page, 'Audit log').click()
  await expect(link(page, 'of_shipping version 1')).toHaveAttribute('href', /^\/ns\/shipping\/definitions\//)
})

test('requests, streams, downloads, links and commands keep the namespace', async ({ page, pawl }) => {
  const billing = await create(pawl, 'billing', '2')
  await billing.apply(waits('invoice'))
  const id = await billing.start('invoice')
  await openWith(page, pawl.token!, '/ns/billing')
  const paths: string[] = []
  page.on('request', (request) => paths.push(new URL(request.url()).pathname))
  await expect(page.getByText('1 of 2 open executions')).toBeVisible()
  await billing.start('invoice')
  await expect(page.getByText('New starts are refused')).toBeVisible()
  expect(await accessibilityProblems(page)).toEqual([])

  await link(page, 'Schedules').click()
  await expect(page.getByText('pawl --namespace billing schedule put FILE')).toBeVisible()
  await page.keyboard.type('ge')
  await expect(page).toHaveURL('/ns/billing/executions')
  await page.locator(`a[href="/ns/billing/executions/${id}"]`).first().click()
  await expect(badge(page)).toContainText('Running')
  const links = await page.locator('a[href^="/"]').evaluateAll((all) => all.map((a) => a.getAttribute('href')!))
  expect(links.filter((to) => !/^\/(ns\/billing\/|docs)/.test(to))).toEqual([])
  await button(page, 'Copy as command').first().click()
  expect(await page.evaluate(() => navigator.clipboard.readText())).toMatch(/ --namespace billing$/)
  await act(page, 'Pause', { Reason: 'audit' })
  expect((await billing.execution(id)).status).toBe('PAUSED')

  const stream = page.waitForResponse(/\/streams\//)
  await page.goto(`/ns/billing/executions/${id}?view=stream`)
  expect((await stream).status()).toBe(200)
  expect(paths.filter((path) => !/^\/(ns\/billing\/|assets\/|icon)/.test(path))).toEqual([])
})

test('the command of a wait reason has its namespace once', async ({ page, pawl }) => {
  const mail = await create(pawl, 'mail')
  await mail.apply({ name: 'send' }, flow('letter', [step('send')]), {
    policy: 'post',
    taskTypes: ['send'],
    concurrency: 1,
  })
  await mail.call('Policy.Open', { name: 'post' })
  await openWith(page, pawl.token!, `/ns/mail/executions/${await mail.start('letter')}`)
  await expect(page.locator('.notice code')).toHaveText('pawl --namespace mail policy close post')
})

test('a user with roles in one namespace lands there, and a login returns to it', async ({ page, pawl }) => {
  const payroll = await create(pawl, 'payroll')
  await openWith(page, await account(payroll, 'lead', ['admin']), '/queues')
  await expect(page).toHaveURL('/ns/payroll/queues')
  await expect(selector(page).getByRole('option')).toHaveText(['payroll'])
  for (const name of ['Home', 'Access', 'Audit log']) {
    await link(page, name).click()
    await expect(page.getByRole('heading', { level: 1 })).toHaveText(name)
  }
  await button(page, 'Sign out').click()
  await expect(page).toHaveURL('/ns/payroll/login')

  await payroll.call('Access.PutBinding', { binding: { subject: 'group:sso/payments', role: 'viewer' } })
  await page.goto('/ns/payroll/executions?status=FAILED')
  await link(page, 'Sign in with Example SSO').click()
  await logInAtProvider(page, 'bob')
  await expect(page).toHaveURL('/ns/payroll/executions?status=FAILED')
  await expect(selector(page).getByRole('option')).toHaveText(['default', 'payroll'])

  await pawl.call('Access.DeleteBinding', { subject: 'group:sso/payments', role: 'developer' })
  await page.goto('/')
  await expect(page).toHaveURL('/ns/payroll/')
})

test('an unknown namespace has a page that lists the others', async ({ page, pawl, expected }) => {
  expected.push(/status of 40[09]/)
  await openWith(page, pawl.token!, '/ns/biling/executions')
  await expect(page.getByText('The namespace biling does not exist')).toBeVisible()
  await expect(link(page, 'default')).toBeVisible()
  expect(await accessibilityProblems(page)).toEqual([])
  await link(page, 'default').click()
  await expect(page).toHaveURL('/ns/default/')
  await expect(page.getByRole('heading', { level: 1 })).toHaveText('Home')
})
