// Takes the pictures of docs/console.md and prints its figures. All pages go to test-results, to be looked at.
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { copyFileSync, existsSync } from 'node:fs'
import { createInterface } from 'node:readline'
import type { Page, PageScreenshotOptions } from '@playwright/test'
import type { NewCall } from '../src/api/types'
import { runFunction } from './function-worker'
import { startLong, startWide } from './large'
import { badge, button, expect, flow, Pawl, step, test } from './rig'
import { open, tour } from './tour'

test.use({ flags: '--example' })

async function shoot(page: Page, name: string, options?: PageScreenshotOptions) {
  const [path, published] = ['test-results/pages', '../docs/images'].map((folder) => `${folder}/${name}.png`)
  await page.screenshot({ ...options, path })
  if (existsSync(published)) copyFileSync(path, published)
}

test('pictures', async ({ page, pawl }) => {
  test.slow()
  const pages = await tour(pawl)
  await expect
    .poll(async () => (await pawl.call('Cluster.Activity')).samples?.length ?? 0, { timeout: 90_000 })
    .toBeGreaterThan(22)
  for (const [suffix, colorScheme, width] of [
    ['', 'light', 1440],
    ['-dark', 'dark', 1440],
    ['-phone', 'light', 390],
    ['-phone-dark', 'dark', 390],
  ] as const) {
    await page.emulateMedia({ colorScheme })
    await page.setViewportSize({ width, height: 860 })
    for (const [name, address] of Object.entries(pages)) {
      await open(page, address)
      await shoot(page, name + suffix)
    }
  }
  await page.setViewportSize({ width: 1440, height: 780 })
  await open(page, pages.waterfall)
  await button(page, 'Retry').click()
  await page.getByLabel('Reason').fill('the customer has raised the limit')
  await shoot(page, 'dialog')
  await button(page.getByRole('dialog'), 'Retry').click()
  await expect(badge(page)).toHaveText('Completed')
  await page.mouse.move(0, 0)
  await shoot(page, 'repaired')
})

test('picture of a stall', async ({ page, pawl }) => {
  await page.setViewportSize({ width: 1440, height: 720 })
  const stalled = async () =>
    (await pawl.call('Execution.List', { definition: 'example_purchase', query: 'stalled = true' })).executions ?? []
  await expect.poll(async () => (await stalled()).length, { timeout: 90_000 }).toBeGreaterThan(2)
  await open(page, `/executions/${(await stalled())[0].id}`)
  await shoot(page, 'stall')
})

/** Registers a policy whose keys are in different states. */
async function busyPolicy(pawl: Pawl) {
  const policy = {
    policy: 'sms_providers',
    taskTypes: ['send_sms'],
    key: '${workflow.input.provider}',
    concurrency: 4,
    circuitBreaker: { failures: 3, of: 5, openSeconds: 120 },
    retryAfter: {},
  }
  await pawl.apply({ name: 'send_sms', retryDelaySeconds: 0 }, flow('notify', [step('send_sms')]), policy)
  const source = JSON.stringify({ ...policy, overrides: { 'us-east': { concurrency: 8 } } })
  await pawl.call('Definition.Apply', { source, reason: 'larger contract' })
  const start = (provider: string, n: number) =>
    Promise.all(Array.from({ length: n }, () => pawl.start('notify', { provider })))
  await start('eu-west', 14)
  for (let i = 0; i < 3; i++) await pawl.work('send_sms', 'timeout')
  await pawl.call('Policy.Open', { name: policy.policy, key: 'ap-south', holdMillis: '7200000', reason: 'maintenance' })
  await Promise.all([start('ap-south', 5), start('us-east', 31), start('sa-east', 2)])
  for (let i = 0; i < 10; i++) await pawl.lease('send_sms')
  return `/policies/${policy.policy}`
}

test('picture of a policy', async ({ page, pawl }) => {
  await page.setViewportSize({ width: 1440, height: 860 })
  await open(page, await busyPolicy(pawl))
  await shoot(page, 'policy')
})

/** Plays the worker of an agent that looks up an order and answers. */
async function supportChat(pawl: Pawl) {
  await pawl.call('Function.Register', {
    name: 'support_chat',
    version: 1,
    protocol: 2,
    strict: true,
    forwardOnly: true,
  })
  const id = await pawl.start('support_chat')
  const forwardOnly = { protocol: 2, strict: true, rules: 'FUNCTION_RULES_V0_6' } as const
  const [model, order] = ['small', { order: 'A-1' }]
  const user = (text: string) => ({ model, prompt: [{ role: 'user', text }] })
  const reply = (input: number, output: number, part: object) => ({
    response: { content: [part] },
    usage: { input, output, total: input + output },
  })
  const steps: [string, object, object][] = [
    [
      'model',
      user('Where is my order A-1?'),
      reply(412, 19, { type: 'tool-call', toolCallId: 'c1', toolName: 'look_up', input: order }),
    ],
    [
      'tool.look_up',
      { id: 'c1', name: 'look_up', arguments: order },
      { output: { item: 'teapot', status: 'shipped', due: 'Friday' } },
    ],
    [
      'model',
      { model },
      reply(468, 14, { type: 'text', text: 'Your teapot has shipped, and should arrive on Friday.' }),
    ],
    [
      'model',
      user('Can I return it if I do not like it?'),
      reply(501, 22, {
        type: 'text',
        text: 'Yes, within 30 days. Write to me here, and I will send you a return label.',
      }),
    ],
  ]
  let taskId
  for (const [known, [suffix, input, output]] of steps.entries()) {
    const name = `support.${suffix}`
    const ref = known > 1 ? `${name}__${known}` : name
    const calls: NewCall[] = [{ kind: 'CALL_KIND_STEP', name, ref, input: JSON.stringify(input) }]
    await runFunction(pawl, 'support_chat', { advance: { ...forwardOnly, known, calls, suspend: {} } })
    const task = await pawl.lease(name)
    await pawl.call('Task.Complete', { ...task, output: JSON.stringify(output) })
    if (suffix !== 'model') taskId = task.taskId
  }
  await runFunction(pawl, 'support_chat', {
    advance: { ...forwardOnly, known: steps.length, return: { output: '{}' } },
  })
  return `/executions/${id}?view=conversation&task=${taskId}`
}

test('picture of a conversation', async ({ page, pawl }) => {
  await page.setViewportSize({ width: 1440, height: 860 })
  await open(page, await supportChat(pawl))
  await shoot(page, 'conversation')
})

const ordersPerHour = [9, 12, 16, 18, 21, 19, 17, 16, 18, 22, 26, 24, 19, 13, 8, 5, 3, 2, 2, 3, 4, 7, 10, 13]
/** In this hour, every third card is declined. */
const badHour = 10

/** Runs the orders of one day on a cluster that skips time. It returns the time at which the last order has ended. */
async function runOneDay(pawl: Pawl, control: string): Promise<string> {
  const skip = async (query: string) =>
    expect((await fetch(`${control}/skip?${query}`, { method: 'POST' })).ok).toBe(true)
  await expect(() => pawl.call('Definition.Get', { name: 'checkout' })).toPass({ timeout: 60_000 })
  let [order, last] = [0, '']
  for (const [hour, orders] of ordersPerHour.entries()) {
    if (hour > 0) await skip('by=1h')
    for (let i = 0; i < orders; i++) {
      const declined = ++order % (hour === badHour ? 3 : 40) === 0
      last = await pawl.start('checkout', { declined, packing_seconds: 20 + orders + (order % 7) })
    }
  }
  await skip('until=idle')
  return (await pawl.execution(last)).ended!
}

test('picture of a function', async ({ page }) => {
  const sandbox = spawn('../bin/pawl', ['sandbox', '--skip-time', '--nodes=1'], { stdio: ['pipe', 'pipe', 'inherit'] })
  const [line] = await once(createInterface(sandbox.stdout), 'line')
  const { addr, control } = JSON.parse(line) as { addr: string; control: string }
  const worker = spawn('../sdk/python/.venv/bin/python', ['test/orders.py'], {
    env: { ...process.env, PAWL_ADDR: addr },
    stdio: 'ignore',
  })
  try {
    const pawl = new Pawl([`http://${addr}`])
    // The sandbox serves no console, so only the API calls go to it.
    await page.route('**/pawl.api.v1.*/*', async (route) => {
      const response = await pawl.post(new URL(route.request().url()).pathname, route.request().postData()!)
      await route.fulfill({ json: await response.json() })
    })
    await page.clock.setSystemTime(await runOneDay(pawl, control))
    await page.setViewportSize({ width: 1440, height: 860 })
    await open(page, '/definitions/checkout')
    // The picture ends above the workers, whose times do not follow the skipped clock.
    await shoot(page, 'function', { clip: { x: 0, y: 0, width: 1440, height: 662 } })
  } finally {
    await page.unrouteAll({ behavior: 'ignoreErrors' })
    worker.kill()
    sandbox.stdin.end()
  }
})

test('figures', async ({ browser, pawl }) => {
  /** From the request for a page, with nothing cached, to the first frame that has an element. */
  async function measure(what: string, path: string, selector: string) {
    const times: number[] = []
    for (let i = 0; i < 9; i++) {
      const page = await browser.newPage()
      await page.goto(`${pawl.urls[0]}/livez`) // starts the process of the tab
      await page.addInitScript((selector) => {
        const shown = new Promise((resolve) => {
          const look = () =>
            document.querySelector(selector) ? resolve(performance.now()) : requestAnimationFrame(look)
          look()
        })
        Object.assign(window, { shown })
      }, selector)
      await page.goto(pawl.urls[0] + path)
      times.push(Math.round(await page.evaluate('shown')))
      await page.close()
    }
    times.sort((a, b) => a - b)
    console.log(`${what}: ${times[4]} ms median, ${times[0]} to ${times[8]}`)
  }
  await measure('home takes clicks', '/', '.tile')
  await measure('home has its numbers', '/', '.as-of')
  await measure('graph of 2,000 steps', `/executions/${await startLong(pawl)}?view=graph`, '.node')
  await measure('fork of 100,000', `/executions/${await startWide(pawl)}`, '[data-row]')
})
