// Tests of the warnings about the system clock. No function in this file is strict, so nothing is replaced permanently.
import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { test } from 'node:test'
import { fileURLToPath } from 'node:url'
import { BasicTracerProvider } from '@opentelemetry/sdk-trace-base'
import * as pawl from '../dist/esm/index.js'
import { testKit } from '../dist/esm/testing.js'
import { binary, cluster, recorder, until, work } from './support.js'

const { address, client } = await cluster()
const source = readFileSync(fileURLToPath(import.meta.url), 'utf8').split('\n')

/** Returns the function and the final comment of each reported line. */
function reported({ lines }: { lines: string[] }): string[] {
  return lines.map((message) => {
    const [, name, line] = /^pawl: (\S+): the function .* at \S*clock\.test\.js:(\d+), .*pawl\./.exec(message) ?? []
    return name ? `${name} ${source[Number(line) - 1]?.split('// ')[1]}` : message
  })
}

function globals(): unknown[] {
  const own = Object.getOwnPropertyDescriptor
  return [own(globalThis, 'Date'), own(Date, 'now'), own(performance, 'now'), process.hrtime, Math.random, fetch]
}
const original = globals()

function helper(): number {
  return new Date().getTime() // helper
}

test('the kit warns once for each line, and changes no result', async (t) => {
  const meter = pawl.entity('Meter', { at: 0 }, { read: (state) => void (state.at = helper()) })
  const rental = pawl.fn('rental', async () => {
    const values: unknown[] = []
    values.push(Date.now()) // now
    await pawl.sleep('1s')
    values.push(new Date()) // new
    values.push(Date()) // call
    await pawl.each([1, 2], async () => {
      values.push(performance.now()) // performance
    })
    values.push(process.hrtime()) // hrtime
    values.push(process.hrtime.bigint()) // bigint
    values.push(Math.random()) // random
    await meter('a').read()
    return values.length
  })
  const logger = recorder()
  const kit = await testKit(t, { serve: [rental, meter], logger })
  assert.deepEqual([await kit.run(rental, undefined), await kit.run(rental, undefined)], [8, 8])
  const lines = ['now', 'new', 'call', 'performance', 'hrtime', 'bigint', 'random'].map((mark) => `rental ${mark}`)
  assert.deepEqual(reported(logger), [...lines, 'Meter.read helper'])
})

test('steps, libraries and conversions are not reported, and see the original objects', async (t) => {
  const tracer = new BasicTracerProvider().getTracer('test')
  const OriginalDate = Date
  class Day extends Date {}
  const inline = pawl.inlineStep<number>('inline')
  const compare = pawl.step('compare', { retries: 0 }, () => (assert.deepEqual(globals(), original), helper()))
  const innocent = pawl.fn('innocent', async () => {
    tracer.startSpan('span').end()
    const date = new Date(await inline(() => new Date().getTime()))
    const copy = date.getTime() > 0 ? new Date(await compare()) : new Date()
    return [pawl.now() instanceof Date, copy.constructor === Date, Date === OriginalDate, new Day(0) instanceof Date]
  })
  const logger = recorder()
  const kit = await testKit(t, { serve: [innocent, inline, compare], logger })
  assert.deepEqual(await kit.run(innocent, undefined), [true, true, true, true])
  assert.deepEqual(reported(logger), [])
  assert.deepEqual(globals(), original)
})

test('a worker and check read the source, and replace nothing', async (t) => {
  const inline = pawl.inlineStep<number>('stamp')
  const compare = pawl.step('unchanged', () => globals().every((value, i) => i < 3 || value === original[i]))
  const meter = pawl.entity(
    'Gauge',
    { at: '' },
    {
      read(state) {
        state.at = `at ${Date.now()}` // template
      },
    },
  )
  const open = pawl.fn('open', async () => {
    const closure = () => Date.now()
    const tool = {
      execute() {
        return Date.now()
      },
    }
    // Date.now() in a comment, a string or a regular expression is not code.
    const texts = ['Date.now()', /['(]Date.now()/, `Date.now()`, new Date(0), helper()]
    const stamps = [await inline(closure), await inline(() => tool.execute() - Date.now())]
    pawl.setState({ unchanged: await compare() })
    if (await pawl.waitFor('returned')) {
      texts.push(new Date()) // after the wait
    }
    return texts.length + stamps.length
  })
  const [serve, logger, checked] = [[open, inline, compare, meter], recorder(), recorder()]
  const worker = work(t, { address, serve, logger })
  assert.deepEqual(reported(logger), ['open after the wait', 'Gauge.read template'])
  await worker.ready
  const run = await client.start(open, undefined)
  await until(async () => 'unchanged' in (await run.state()))
  assert.deepEqual(await run.state(), { unchanged: true })
  assert.deepEqual(await pawl.check({ client, serve, logger: checked }), [])
  assert.deepEqual(reported(checked), [...reported(logger), 'open helper'])
  assert.deepEqual(globals(), original)
})

test('a random value prevents a move to another build, but the clock does not', async (t) => {
  const waiting = pawl.fn('waiting', async (draws: boolean) => {
    pawl.setState({ valid: (draws ? Math.random() : Date.now()) >= 0 })
    await pawl.waitFor('returned')
  })
  const build = (...args: string[]) =>
    new Promise<string>((resolve) =>
      execFile(binary, ['build', ...args, '--address', address], (_, out) => resolve(out)),
    )
  for (const name of ['shop/1', 'shop/2']) await work(t, { address, serve: [waiting], build: name }).ready
  await until(async () => (await client.api.builds.list({})).builds.filter((b) => b.workers.length > 0).length === 2)
  await build('promote', 'shop/1')
  const ids = []
  for (const draws of [true, false]) {
    const run = await client.start(waiting, draws)
    await until(async () => 'valid' in (await run.state()))
    ids.push(run.id)
  }
  await build('promote', 'shop/2')
  const plan = await build('drain', 'shop/1', '--dry-run', '-o', 'json')
  assert.ok(
    ids.every((id) => plan.includes(id)),
    plan,
  )
  assert.equal(plan.match(/the replay causes a warning/g)?.length, 1, plan)
  assert.deepEqual(globals(), original)
})
