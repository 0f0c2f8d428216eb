// Fixtures for a secure cluster with a real OpenID Connect provider on loopback.
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import type { Page } from '@playwright/test'
import { test as base, button, expect, type Pawl } from './rig'

export const test = base.extend<object, { issuer: string }>({
  // Chromium reads trusted CAs only from the user's certificate store.
  ignoreHTTPSErrors: true,
  issuer: [
    async ({ pawl }, use) => {
      const program = join(import.meta.dirname, '../../bin/oidcprovider')
      const provider = spawn(program, ['-redirect', 'https://127.0.0.1:*/auth/callback'], {
        stdio: ['ignore', 'pipe', 'ignore'],
      })
      const [issuer] = await once(createInterface(provider.stdout), 'line')
      const client = { client_id: 'pawl', client_secret: 'pawl-client-secret' }
      await pawl.call('Provider.Put', {
        source: JSON.stringify({ name: 'sso', display_name: 'Example SSO', issuer, ...client }),
      })
      await pawl.call('Access.PutBinding', { binding: { subject: 'group:sso/admins', role: 'admin' } })
      await pawl.call('Access.PutBinding', { binding: { subject: 'group:sso/payments', role: 'developer' } })
      await use(issuer)
      provider.kill()
      await once(provider, 'exit')
    },
    { scope: 'worker', auto: true },
  ],
  // A browser learns that it is signed out from a 401. The provider's pages have no icon.
  expected: ({ expected, issuer }, use) =>
    use([...expected, /status of 401/, new RegExp(`^asked for ${issuer}/`), new RegExp(`${issuer}/favicon.ico`)]),
})

/** Creates an account and returns a token for it. */
export async function account(pawl: Pawl, name: string, roles: string[], patterns?: string[], ttlSeconds?: string) {
  await pawl.call('Access.PutAccount', { name, roles, patterns })
  return (await pawl.call('Access.IssueToken', { account: name, ttlSeconds })).secret!
}

export const identity = (page: Page) => page.getByRole('group', { name: 'Session' })

export async function pasteToken(page: Page, token: string) {
  await page.getByLabel('Token', { exact: true }).fill(token)
  await button(page, 'Sign in with a token').click()
}

/** Opens a page as the owner of a token. */
export async function openWith(page: Page, token: string, path: string) {
  await page.context().clearCookies()
  await page.goto(path)
  await pasteToken(page, token)
  await expect(page.locator('.login')).toHaveCount(0)
}

/** Completes the provider's login form. */
export async function logInAtProvider(page: Page, user: string) {
  await page.locator('#username').fill(user)
  await page.locator('#password').fill('password')
  await button(page, 'Login').click()
}
