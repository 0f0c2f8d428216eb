// A real cluster of three nodes for the tests, and a browser that must log no error and ask no other host.
import { execFileSync, spawn } from 'node:child_process'
import { once } from 'node:events'
import { delimiter, join } from 'node:path'
import { createInterface } from 'node:readline'
import { test as base, expect, type Locator, type Page } from '@playwright/test'
import axe from 'axe-core'
import type { Calls } from '../src/api/types'

export { expect }

const bin = join(import.meta.dirname, '../../bin')

export class Pawl {
  /** A secure cluster has HTTPS URLs and an administrator's token. */
  constructor(
    readonly urls: string[],
    readonly token?: string,
  ) {}

  async post(path: string, body: string) {
    // Node's fetch cannot be given a CA, and nodes serve plain HTTP on loopback.
    const response = await fetch(this.urls[0].replace('https:', 'http:') + path, {
      method: 'POST',
      headers: { 'Content-Type': 'application/json', ...(this.token && { Authorization: `Bearer ${this.token}` }) },
      body,
    })
    if (!response.ok) throw new Error(`${path}: ${await response.text()}`)
    return response
  }

  async call<C extends keyof Calls>(name: C, request: Calls[C][0] = {}): Promise<Calls[C][1]> {
    return (await this.post(`/pawl.api.v1.${name.replace('.', 'Service/')}`, JSON.stringify(request))).json()
  }

  async apply(...documents: object[]) {
    for (const document of documents)
      await this.call('Definition.Apply', { source: JSON.stringify(document), overwrite: true })
  }

  async start(name: string, input: object | string = {}) {
    return (
      await this.call('Execution.Start', { name, input: typeof input === 'string' ? input : JSON.stringify(input) })
    ).executionId!
  }

  async execution(executionId: string) {
    return (await this.call('Execution.Get', { executionId })).execution!
  }

  async lease(type: string) {
    const { taskId, lease } = (
      await this.call('Task.Poll', { worker: `${type}-worker`, types: [type], timeoutMillis: 20_000 })
    ).tasks![0]
    return { taskId, lease }
  }

  /** Does the next task of a type: with a reason it fails. */
  async work(type: string, reason?: string) {
    const task = await this.lease(type)
    await (reason ? this.call('Task.Fail', { ...task, reason }) : this.call('Task.Complete', task))
    return task.taskId!
  }

  shell(line: string): string {
    return execFileSync('sh', ['-c', line], {
      encoding: 'utf8',
      stdio: 'pipe',
      env: { PATH: bin + delimiter + process.env.PATH },
    })
  }
}

export const step = (name: string, more: object = {}) => ({ name, taskReferenceName: name, type: 'SIMPLE', ...more })

export const flow = (name: string, tasks: object[], more: object = {}) => ({
  name,
  version: 1,
  schemaVersion: 2,
  tasks,
  ...more,
})

export const test = base.extend<{ expected: RegExp[] }, { pawl: Pawl; flags: string }>({
  flags: ['--example=false', { scope: 'worker', option: true }],
  pawl: [
    async ({ flags }, use) => {
      const server = spawn(
        join(bin, 'pawl'),
        ['dev', '--listen=127.0.0.1:0', '--output=json', '--log-level=error', '--profile=lan', ...flags.split(' ')],
        { stdio: ['ignore', 'pipe', 'inherit'] },
      )
      const [line] = await once(createInterface(server.stdout), 'line')
      const { addresses, token } = JSON.parse(line) as { addresses: string[]; token?: string }
      await use(
        new Pawl(
          addresses.map((address) => (address.includes('://') ? address : `http://${address}`)),
          token,
        ),
      )
      server.kill()
      await once(server, 'exit')
    },
    { scope: 'worker' },
  ],
  baseURL: ({ pawl }, use) => use(pawl.urls[0]),
  // Browsers log each request that fails. A test adds what it brings about; a busy node may always say 503.
  // eslint-disable-next-line no-empty-pattern -- Playwright requires a destructuring pattern here
  expected: ({}, use) => use([/status of 503/]),
  async page({ page, pawl, expected }, use) {
    const errors: string[] = []
    page.on(
      'console',
      (message) =>
        ['error', 'warning'].includes(message.type()) && errors.push(`${message.text()} ${message.location().url}`),
    )
    page.on('pageerror', (error) => errors.push(String(error.stack)))
    page.on(
      'request',
      (request) => pawl.urls.includes(new URL(request.url()).origin) || errors.push(`asked for ${request.url()}`),
    )
    await use(page)
    expect(errors.filter((error) => !expected.some((pattern) => pattern.test(error)))).toEqual([])
  },
})

/** Returns the violations of WCAG 2.1 AA on a page, dark at phone width and light at desktop width. */
export async function accessibilityProblems(page: Page): Promise<string[]> {
  if (!(await page.evaluate(() => 'axe' in window))) await page.evaluate(axe.source)
  const problems: string[] = []
  for (const [colorScheme, width] of [
    ['dark', 360],
    ['light', 1360],
  ] as const) {
    await page.emulateMedia({ colorScheme })
    await page.setViewportSize({ width, height: 860 })
    const found = await page.evaluate(async () => {
      const checker = (window as unknown as { axe: typeof axe }).axe
      const { violations } = await checker.run(
        { exclude: ['tr:nth-child(n + 6)'] },
        { runOnly: ['wcag2a', 'wcag2aa', 'wcag21a', 'wcag21aa'], preload: false, resultTypes: ['violations'] },
      )
      const found = violations.map(({ id, nodes }) => `${id}: ${nodes[0].html} ${nodes[0].failureSummary}`)
      return document.documentElement.scrollWidth > innerWidth ? [...found, 'wider than the window'] : found
    })
    problems.push(...found.map((problem) => `${colorScheme}: ${problem}`))
  }
  return problems
}

export const button = (within: Page | Locator, name: string) => within.getByRole('button', { name, exact: true })
export const link = (within: Page | Locator, name: string) => within.getByRole('link', { name, exact: true }).first()
export const card = (page: Page, name: string) => page.getByRole('region', { name, exact: true })
export const row = (within: Page | Locator, text: string) => within.locator('[data-row]').filter({ hasText: text })
export const badge = (page: Page) => page.locator('.page-head .badge')

/** Fills text fields and selects options, by the start of their labels. */
export async function fill(form: Locator, fields: Record<string, string>) {
  for (const [label, value] of Object.entries(fields)) {
    const field = form.getByLabel(new RegExp(`^${label}`))
    await ((await field.evaluate((element) => element.tagName)) === 'SELECT'
      ? field.selectOption(value)
      : field.fill(value))
  }
}

/** The labels of the confirming buttons that differ from the label of their action. */
const confirmations: Partial<Record<string, string>> = {
  Edit: 'Save',
  Cancel: 'Cancel the execution',
  'Cancel again': 'Cancel the execution again',
  'Force cancel': 'Force the cancellation',
  Skip: 'Skip the step',
  Finish: 'Finish the task',
}

/** Clicks an action, fills its fields by their labels, and confirms it. */
export async function act(within: Page | Locator, name: string, fields: Record<string, string> = {}, says = '') {
  const opener = button(within, name).first()
  await opener.click()
  const dialog = opener.page().getByRole('dialog')
  await fill(dialog, fields)
  await expect(dialog).toContainText(says)
  await expect(dialog.getByRole('button', { name: /^(Go back|Keep running)$/ })).toBeEnabled()
  await button(dialog, confirmations[name] ?? name.replace(/^New /, 'Create ')).click()
  await expect(dialog).toBeHidden()
}

export async function copiedCommand(within: Locator): Promise<string> {
  await button(within, 'Copy as command').click()
  return within.evaluate(() => navigator.clipboard.readText())
}

/** Replaces the text of the definition editor, as a user does who selects all and types. */
export async function retype(editor: Locator, text: string) {
  await editor.press('ControlOrMeta+a')
  await editor.page().keyboard.insertText(text)
}
