// Tests forward-only functions with libraries that use Date as a type or as a clock.
import '../dist/esm/clock.js'
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { writeFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { join } from 'node:path'
import { after, test } from 'node:test'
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

test('TypeORM and rfdc keep dates if the program imports the clock first', async (t) => {
  assert.deepEqual(afterDeclaration, untouched)
  const expected = Array<string>(5).fill(due)
  const classic = pawl.fn('classic', () => useLibraries())
  assert.deepEqual(await useLibraries(), expected)
  work(t, { serve: [other, classic, useLibraries], hooks: productionHooks })
  assert.deepEqual(await kit.run(other, undefined), expected)
  assert.deepEqual(await kit.run(classic, undefined), expected)
  assert.deepEqual(describeDate(), untouched)
})

test('check warns of a library that was loaded before Date was replaced', (t) => {
  const file = join(temporaryDirectory(t), 'program.mjs')
  const warnings = (...modules: string[]) => {
    const program = `
      ${modules.map((name) => `await import('${import.meta.resolve(name)}')`).join('\n')}
      const pawl = await import('${pathToFileURL(sdk).href}')
      pawl.durableFn('first', () => {})
      await pawl.check({ client: new pawl.Client({ address: '${kit.address}' }), logger: { ...console, warn: console.log } })`
    writeFileSync(file, program)
    return execFileSync(process.execPath, [file], { encoding: 'utf8' })
  }
  assert.match(warnings('rfdc'), /rfdc may no longer recognize dates.*@pawlhq\/sdk\/clock/)
  assert.doesNotMatch(warnings('../dist/esm/clock.js', 'rfdc'), /rfdc/)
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
