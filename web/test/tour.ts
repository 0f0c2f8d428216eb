// Every page, with the example of pawl dev to show.
import type { Page } from '@playwright/test'
import { expect, type Pawl } from './rig'

/** Waits until the example has made something. */
async function first<T>(list: () => Promise<T[] | undefined>): Promise<T> {
  let found: T | undefined
  await expect.poll(async () => (found = (await list())?.[0]), { timeout: 60_000 }).toBeDefined()
  return found!
}

export async function tour(pawl: Pawl): Promise<Record<string, string>> {
  const failed = await first(
    async () => (await pawl.call('Execution.List', { definition: 'example_order', status: 'FAILED' })).executions,
  )
  const human = await first(async () => (await pawl.call('Human.List')).tasks)
  const type = await first(async () => (await pawl.call('Definition.ListTaskTypes')).taskTypes)
  const schema = await first(async () => (await pawl.call('Schema.List')).schemas)
  const schedule = await first(async () => (await pawl.call('Schedule.List')).schedules)
  const handler = await first(async () => (await pawl.call('Event.ListHandlers')).handlers)
  await first(async () => (await pawl.call('Definition.List')).definitions?.filter((d) => d.name === 'example_return'))
  return {
    home: '/',
    executions: '/executions',
    waterfall: `/executions/${failed.id}?task=${failed.failedTaskId}`,
    graph: `/executions/${human.task?.executionId}?view=graph`,
    history: `/executions/${failed.id}?view=history`,
    tasks: '/tasks',
    entities: '/entities',
    definitions: '/definitions',
    definition: '/definitions/example_order',
    'example-function': '/definitions/example_return',
    editor: '/editor',
    'task-types': '/task-types',
    'task-type': `/task-types/${type.name}`,
    schemas: '/schemas',
    schema: `/schemas/${schema.name}`,
    deployments: '/deployments',
    queues: '/queues',
    workers: '/queues?view=workers',
    queue: `/queues/${type.name}`,
    policies: '/policies',
    'carrier-policy': '/policies/example_carrier',
    inbox: `/inbox?task=${human.task?.id}`,
    schedules: '/schedules',
    schedule: `/schedules/${schedule.name}`,
    events: '/events',
    handler: `/events/${handler.name}`,
    integrations: '/integrations',
    secrets: '/secrets',
    cluster: '/cluster',
  }
}

/** Opens a page and waits until it has all that it asked for. */
export async function open(page: Page, path: string) {
  await page.goto(path)
  await page.locator('.as-of, .notice.good').first().waitFor()
  await expect(page.locator('[aria-busy]')).toHaveCount(0)
}
