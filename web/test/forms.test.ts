import { act, button, card, expect, flow, link, retype, row, step, test, type Pawl } from './rig'

/** Starts an execution with one human task, and returns its ID. The schema is text, so that numbers keep their digits. */
async function startForm(pawl: Pawl, name: string, schema: string, input: object = {}) {
  await pawl.call('Schema.Put', { source: `{"name":"${name}","version":1,"type":"JSON","data":${schema}}` })
  const __humanTaskDefinition = { displayName: name, userFormTemplate: { name, version: 1 } }
  await pawl.apply(
    { name, enforceSchema: true, outputSchema: { name, version: 1, type: 'JSON' } },
    flow(name, [
      step(name, { type: 'HUMAN', inputParameters: { doc: '${workflow.input.doc}', __humanTaskDefinition } }),
    ]),
  )
  return pawl.start(name, input)
}

test('a form keeps every digit and understands optional fields', async ({ page, pawl }) => {
  const id = await startForm(
    pawl,
    'payout',
    `{"$defs":{"Kind":{"enum":["gift","refund"]}},"required":["note"],"properties":{
      "account":{"enum":[1234567890123456789,1234567890123456790]},
      "serial":{"type":"integer","default":1234567890123456789},
      "urgent":{"type":["boolean","null"]},
      "note":{"type":["string","null"]},
      "zip":{"anyOf":[{"type":"string"},{"type":"null"}],"default":null},
      "kind":{"$ref":"#/$defs/Kind"}}}`,
  )
  await page.goto('/inbox')
  await row(page, 'payout').getByRole('link').click()
  const form = card(page, 'payout')
  await form.getByLabel('account').selectOption('1234567890123456790')
  await form.getByLabel('urgent').check()
  await form.getByLabel('zip').fill('10115')
  await form.getByLabel('kind').selectOption('refund')
  await button(form, 'Submit').click()
  await expect(form).toBeHidden()
  const { output } = await pawl.execution(id)
  expect(output).toContain('"account":1234567890123456790')
  expect(output).toContain('"serial":1234567890123456789')
  expect(JSON.parse(output!)).toMatchObject({ urgent: true, note: null, zip: '10115', kind: 'refund' })
})

test('a rejected answer leaves the form open, below a preview of a large input', async ({ page, pawl, expected }) => {
  expected.push(/status of 400/)
  const schema = '{"properties":{"iban":{"type":"string","pattern":"^[A-Z]{2}[0-9]+$"}}}'
  const id = await startForm(pawl, 'bank', schema, { doc: 'word '.repeat(380_000) })
  await page.goto('/inbox')
  await row(page, 'bank').getByRole('link').click()
  const form = card(page, 'bank')
  await form.getByLabel('iban').fill('de123')
  expect((await form.boundingBox())!.height).toBeLessThan(1000)
  await button(form, 'Submit').click()
  await expect(form.getByRole('alert')).toContainText(/iban.*\[A-Z\]/s)
  await expect(form.getByLabel('iban')).toHaveValue('de123')
  expect((await pawl.execution(id)).status).toBe('RUNNING')
  await form.getByLabel('iban').fill('DE123')
  await button(form, 'Submit').click()
  await expect(form).toBeHidden()
  expect((await pawl.execution(id)).status).toBe('COMPLETED')
})

test('the editor loads on demand, converts between YAML and JSON, and keeps every digit', async ({
  page,
  pawl,
  expected,
}) => {
  expected.push(/status of 400/)
  const task = '{"name":"pay","taskReferenceName":"pay","inputParameters":{"to":1234567890123456789}}'
  await pawl.call('Definition.Apply', { source: `{"name":"exact","version":1,"tasks":[${task}]}` })
  const bundles: string[] = []
  page.on('request', (request) => request.url().endsWith('codemirror.js') && bundles.push(request.url()))
  await page.goto('/definitions/exact?step=pay')
  await expect(page.locator('.json')).toContainText('1234567890123456789')
  expect(bundles).toEqual([])

  await link(page, 'Edit').click()
  const source = page.getByLabel('Definition in YAML or JSON')
  await expect(source).toContainText('to: 1234567890123456789')
  await expect(page.locator('.cm-lineNumbers')).toContainText('1234567')
  await expect(source.getByText('tasks', { exact: true })).toHaveCSS('color', 'rgb(59, 79, 216)')
  await retype(source, 'name: [')
  await button(page, 'JSON').click()
  await expect(page.getByText('Cannot convert to JSON')).toBeVisible()
  await retype(
    source,
    'name: exact\nversion: 2\ntasks:\n- {name: pay, taskReferenceName: pay, inputParameters: {to: 1234567890123456790}}\n' +
      '- {name: rest, taskReferenceName: rest, type: WAIT}',
  )
  await expect(row(page, 'rest')).toBeVisible()
  await button(page, 'JSON').click()
  await expect(source).toContainText('"to": 1234567890123456790')
  await button(page, 'YAML').click()
  await act(page, 'Register', {}, 'exact version 2')
  await page.getByLabel('Compare with').selectOption('1')
  await expect(page.locator('[data-row]')).toHaveText([/Changed/, /Added/])
})

test('a dialog shows the warnings of an operation that succeeded', async ({ page }) => {
  await page.goto('/events')
  await button(page, 'Publish').click()
  const dialog = page.getByRole('dialog')
  await dialog.getByLabel('Event').fill('shop:paid')
  await dialog.getByLabel('Payload').fill('customer: Ada')
  await button(dialog, 'Publish').click()
  await expect(dialog).toContainText(/succeeded with warnings.*JSON/)
})
