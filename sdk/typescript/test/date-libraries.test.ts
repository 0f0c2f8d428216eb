// Tests forward-only functions with libraries that use Date as a type or as a clock.
import assert from 'node:assert/strict'
import { createRequire } from 'node:module'
import { join } from 'node:path'
import { after, test } from 'node:test'
import { setImmediate } from 'node:timers/promises'
import { fileURLToPath, pathToFileURL } from 'node:url'
import { Temporal } from '@js-temporal/polyfill'
import rfdc from 'rfdc'
import { build } from 'rolldown'
import { DataSource, EntitySchema } from 'typeorm'
import * as pawl from '../dist/esm/index.js'
import { testKit } from '../dist/esm/testing.js'
import { productionHooks, recorder, temporaryDirectory, work } from './support.js'

const due = '2027-01-31T12:00:00.000Z'
const sdk = fileURLToPath(new URL('../dist/esm/index.js', import.meta.url))
const externalSdk = {
  name: 'external-sdk',
  resolveId: (id: string) => (id === '../dist/esm/index.js' ? { id: sdk, external: 'absolute' as const } : null),
}
const describeDate = () => [Object.getOwnPropertyDescriptor(globalThis, 'Date'), Date.prototype.constructor]
const defineInvoice = () =>
  new EntitySchema<{ id: number; due: Date }>({
    name: 'Invoice',
    columns: { id: { type: Number, primary: true }, due: { type: Date } },
  })

async function openInvoices(invoice: ReturnType<typeof defineInvoice>) {
  const source = await new DataSource({ type: 'sqljs', entities: [invoice], synchronize: true }).initialize()
  after(() => source.destroy())
  return source.getRepository(invoice)
}

const untouched = describeDate()
const early = { invoice: defineInvoice(), invoices: await openInvoices(defineInvoice()), clone: rfdc() }
const other = pawl.durableFn('other', (): Promise<unknown> => useLibraries())
const afterDeclaration = describeDate()
const late = { invoices: [await openInvoices(early.invoice), await openInvoices(defineInvoice())], clone: rfdc() }

const useLibraries = pawl.step('use_libraries', async () => {
  assert.deepEqual(describeDate(), untouched)
  const rows = [early.clone, late.clone].map((clone) => clone({ due: new Date(due) }))
  for (const invoices of [early.invoices, ...late.invoices]) {
    await invoices.save({ id: 1, due: new Date(due) })
    rows.push(await invoices.findOneByOrFail({ id: 1 }))
  }
  return rows.map((row) => row.due.toISOString())
})

const kit = await testKit(undefined, { serve: [], logger: recorder() })
after(() => kit.close())
const isRecent = (millis: number) => Math.abs(millis - Date.now()) < 60_000

test('TypeORM and rfdc keep dates, whether they are initialised before or after a declaration', async (t) => {
  assert.deepEqual(afterDeclaration, untouched)
  const expected = Array<string>(5).fill(due)
  const classic = pawl.fn('classic', () => useLibraries())
  assert.deepEqual(await useLibraries(), expected)
  work(t, { serve: [other, classic, useLibraries], hooks: productionHooks })
  assert.deepEqual(await kit.run(other, undefined), expected)
  assert.deepEqual(await kit.run(classic, undefined), expected)
  assert.deepEqual(describeDate(), untouched)
})

test('code beside a running function sees the native Date', async (t) => {
  let reads = 0
  const busy = pawl.durableFn('busy', async () => {
    for (const first = +new Date(); reads < 100; reads++)
      assert.equal(await setImmediate().then(() => +new Date()), first)
  })
  work(t, { serve: [busy] })
  const run = await kit.start(busy, undefined)
  while (reads < 100) assert.deepEqual(await setImmediate().then(describeDate), untouched)
  await run.result()
})

test('an instant of @js-temporal/polyfill is the same in each replay', async (t) => {
  const required = createRequire(import.meta.url)('@js-temporal/polyfill') as { Temporal: typeof Temporal }
  const instants = () => [Temporal, required.Temporal].map(({ Now }) => Now.instant().toString())
  const stamp = pawl.step('stamp', (times: string[]) => times.length + instants().length)
  const stamped = pawl.durableFn('stamped', async () => {
    await stamp(instants())
    await pawl.sleep('1h')
    return stamp(instants())
  })
  work(t, { serve: [stamped, stamp] })
  assert.equal(await kit.run(stamped, undefined), 4)
})

for (const form of ['module', 'minified bundle']) {
  test(`date libraries get recorded time in a ${form}`, async (t) => {
    let file = fileURLToPath(new URL('date-libraries-app.js', import.meta.url))
    if (form !== 'module') {
      const output = { file: join(temporaryDirectory(t), 'app.mjs'), minify: true }
      await build({ input: file, platform: 'node', plugins: [externalSdk], output })
      file = output.file
    }
    const { readClocks } = (await import(pathToFileURL(file).href)) as typeof import('./date-libraries-app.js')
    work(t, { serve: [readClocks] })
    const { time, offsets, checks } = await kit.run(readClocks, undefined)
    assert.deepEqual([isRecent(time), offsets, checks], [false, Array(7).fill(0), Array(4).fill(true)])
  })
}
