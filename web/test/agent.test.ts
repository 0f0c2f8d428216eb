// Conversations, recordings, reruns with a result, token budgets and MCP tools.
import { readFileSync } from 'node:fs'
import type { AdvanceReport, NewCall } from '../src/api/types'
import { runFunction, startFunction } from './function-worker'
import { accessibilityProblems, act, badge, button, card, expect, flow, link, type Pawl, row, step, test } from './rig'

test.use({ flags: '--example=false --nodes=1' })

const usage = { input: 1000, output: 20, total: 1020 }
const markup = '<img src=x> [link](/secrets) **bold**'
const args = '{"order": 9007199254740993}'

/** The same response in the formats of Pydantic AI, the OpenAI Agents SDK and the Vercel AI SDK. */
const responses = [
  {
    parts: [
      { part_kind: 'thinking', content: 'Find it first.' },
      { part_kind: 'text', content: markup },
      { part_kind: 'tool-call', tool_name: 'lookup', tool_call_id: 'c1', args },
    ],
  },
  {
    output: [
      { type: 'reasoning', summary: [{ type: 'summary_text', text: 'Find it first.' }] },
      { type: 'message', content: [{ type: 'output_text', text: markup }] },
      { type: 'function_call', name: 'lookup', call_id: 'c1', arguments: args },
    ],
  },
  {
    content: [
      { type: 'reasoning', text: 'Find it first.' },
      { type: 'text', text: markup },
      { type: 'tool-call', toolName: 'lookup', toolCallId: 'c1', input: args },
    ],
  },
]

const stepCall = (name: string, n: number, input = '{}'): NewCall => ({
  kind: 'CALL_KIND_STEP',
  name,
  ref: n ? `${name}__${n + 1}` : name,
  input,
})

const advance = (pawl: Pawl, name: string, report: AdvanceReport) =>
  runFunction(pawl, name, { advance: { protocol: 2, ...report } })

const complete = async (pawl: Pawl, type: string, output: object) =>
  pawl.call('Task.Complete', { ...(await pawl.lease(type)), output: JSON.stringify(output) })

const answer = (text: string) => ({ response: { content: [{ type: 'text', text }] }, usage })

test('a conversation shows the records of each adapter as text, and follows a retried stream', async ({
  page,
  pawl,
}) => {
  const [model, tool] = ['support.model', 'support.tool.lookup']
  await pawl.apply({ name: model, retryDelaySeconds: 0 })
  const id = await startFunction(pawl, 'support')
  const calls = responses.flatMap((_, i) => [
    stepCall(model, i),
    stepCall(tool, i, `{"id":"c1","name":"lookup","arguments":${args}}`),
  ])
  calls.push(stepCall(model, 3, '{"model":"small","prompt":[{"role":"user","text":"When will it arrive?"}]}'))
  await advance(pawl, 'support', { calls, suspend: {} })
  for (const response of responses) await complete(pawl, model, { response, usage })
  for (const record of [{ output: 'shipped' }, { modelError: 'no such order' }, { output: [1], usage }])
    await complete(pawl, tool, record)

  await page.goto(`/executions/${id}`)
  await link(page, 'Conversation').click()
  const conversation = page.getByRole('group', { name: 'Conversation' })
  const totals = page.getByRole('group', { name: 'Totals' }).locator('dd')
  await expect(conversation.locator('article > p')).toHaveText([markup, markup, markup, 'When will it arrive?'])
  await expect(conversation.locator('details')).toHaveText(responses.map(() => 'ReasoningFind it first.'))
  await expect(conversation.locator('article .tool dl')).toHaveText(
    ['Resultshipped', 'Errorno such order', 'Result[1]'].map(
      (result) => `Arguments{"order":9007199254740993}${result}`,
    ),
  )
  await expect(totals).toHaveText(['4', '4,000', '80', '4,080'])

  const last = conversation.getByRole('article').last()
  async function stream(...deltas: string[]) {
    const task = await pawl.lease(model)
    const chunks = deltas.map((delta) => JSON.stringify({ type: 'text', delta }))
    await pawl.call('Task.AppendChunks', { ...task, number: '1', chunks })
    await expect(last.locator('p')).toHaveText(deltas.join(''))
    return task
  }
  await pawl.call('Task.Fail', { ...(await stream('To', 'day')), reason: 'the stream broke' })
  const task = await stream('On ', 'Mon')
  await expect(last).toContainText(/attempt 2.*the stream broke/)
  expect(await accessibilityProblems(page)).toEqual([])
  await pawl.call('Task.Complete', { ...task, output: JSON.stringify(answer('On Monday.')) })
  await expect(last.locator('p')).toHaveText('On Monday.')
  await expect(totals).toHaveText(['4', '5,000', '100', '5,100'])
})

test('a long conversation has pages, and starts again when its function continues', async ({ page, pawl }) => {
  const id = await startFunction(pawl, 'chat')
  const calls = Array.from({ length: 22 }, (_, i) => stepCall('chat.model', i))
  await advance(pawl, 'chat', { calls, suspend: {} })
  for (let turn = 1; turn <= 21; turn++) await complete(pawl, 'chat.model', answer(`Turn ${turn}`))
  await complete(pawl, 'chat.model', { response: 'an unknown format', usage: '***' })
  await page.goto(`/executions/${id}?view=conversation`)
  const totals = page.getByRole('group', { name: 'Totals' }).locator('dd')
  await expect(page.getByRole('article')).toHaveText([/Turn 21$/, /Other output.*an unknown format/])
  await button(page, 'Earlier').click()
  await expect(page.getByRole('article')).toHaveCount(20)
  await expect(totals).toHaveText(['22', '21,000', '420', '21,420'])

  await advance(pawl, 'chat', { known: 22, continue: { input: '{"result":"Next question"}' } })
  await advance(pawl, 'chat', { calls: calls.slice(0, 1), suspend: {} })
  await complete(pawl, 'chat.model', answer('Next answer'))
  await expect(page.getByRole('article')).toHaveText(['InputNext question', /Next answer$/])
  await expect(totals).toHaveText(['1', '1,000', '20', '1,020'])
})

test('a failed call gets a result, which a downloaded recording contains', async ({ page, pawl }) => {
  const id = await startFunction(pawl, 'loan')
  await advance(pawl, 'loan', { calls: [stepCall('score', 0)], suspend: {} })
  await pawl.call('Task.Fail', { ...(await pawl.lease('score')), reason: 'no data', terminal: true })
  await advance(pawl, 'loan', { known: 1, fail: { reason: 'no data', cause: 'score' } })
  await page.goto(`/executions/${id}`)
  await link(page, 'score').click()
  await button(page, 'Rerun with result').click()
  await page
    .getByRole('dialog')
    .getByLabel(/^Result/)
    .fill('')
  await expect(page.getByRole('dialog')).toContainText('Result: invalid JSON')
  await page.keyboard.press('Escape')
  await act(page, 'Rerun with result', { Result: '{"risk": 0}' })
  await expect(card(page, 'Trace')).toContainText('Rerun with result')

  const [download] = await Promise.all([page.waitForEvent('download'), link(page, 'Download recording').click()])
  expect(download.suggestedFilename()).toBe(`${id}.json`)
  const { calls } = JSON.parse(readFileSync(await download.path(), 'utf8'))
  expect(calls).toMatchObject([{ ref: 'score', outcome: 'COMPLETED', output: { risk: 0 } }])
  await expect(badge(page)).toHaveText('Running')
})

test('a budget shows its units, and only the highest version of a definition is a tool', async ({ page, pawl }) => {
  const rate = { limit: 1500, seconds: 3600, cost: '${output.usage.total}', reserve: 500 }
  const policy = { policy: 'tokens', taskTypes: ['summarize'], rate }
  const tool = flow('mail.summary', [step('summarize')], { description: 'Summarize an email.', pawl: { tool: true } })
  await expect(() =>
    pawl.apply(policy, tool, { ...tool, version: 2 }, flow('mail_summary', [step('summarize')])),
  ).toPass({ timeout: 20_000 })
  await pawl.start(tool.name)
  await complete(pawl, 'summarize', { usage })
  await pawl.start(tool.name)
  await page.goto('/policies/tokens')
  await expect(card(page, 'Usage')).toContainText(/Rate limited.*1,020 of 1,500.*needs 500 units/)
  await expect(page.locator('main')).toContainText('The budget is 1,500 units in any 1 h.')

  await link(page, 'Definitions').click()
  await expect(row(page, 'MCP tool')).toHaveText([/^mail\.summary/])
  await link(page, tool.name).click()
  await expect(badge(page)).toHaveText('MCP tool: mail_summary')
  const { definition } = await pawl.call('Definition.Get', { name: tool.name, version: 1 })
  expect(definition?.toolName).toBeUndefined()
})
