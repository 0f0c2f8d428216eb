import assert from 'node:assert/strict'
import * as ai from 'ai'
import { durable, inFunction, stepsOf } from '../../dist/esm/ai.js'
import * as pawl from '../../dist/esm/index.js'
import { kit, order, prompt, serve, testModes, toolOf } from './fixtures.js'
import { scriptedModel } from './model-server.js'

type Rule = 'not-applicable' | 'user-approval' | 'approved' | 'denied'

for (const [before, after] of [
  ['user-approval', 'not-applicable'],
  ['user-approval', 'approved'],
  ['denied', 'not-applicable'],
  ['not-applicable', 'user-approval'],
] as const) {
  testModes(`a replay stalls if an approval rule changes from ${before} to ${after}`, async (t, mode, name) => {
    const { model } = await scriptedModel(t, [
      { calls: { lookup: order }, callId: 'reused' },
      { calls: { pay: order }, callId: 'reused' },
      { text: 'ok' },
    ])
    let payments = 0
    let rule: Rule = before
    const agent = new ai.ToolLoopAgent({
      ...durable(name, { model, tools: { lookup: toolOf(() => 1), pay: toolOf(() => ++payments) } }),
      toolApproval: { lookup: 'approved', pay: () => rule },
    })
    const { fn, worker, start } = serve(t, async () => {
      const first = await agent[mode]({ prompt })
      for (const part of await first.content) {
        if (part.type !== 'tool-approval-request' || part.isAutomatic) continue
        const approved = await pawl.waitFor<boolean>('decision')
        const content = [{ type: 'tool-approval-response' as const, approvalId: part.approvalId, approved }]
        await (
          await agent[mode]({ messages: [...(await first.responseMessages), { role: 'tool', content }] })
        ).text
      }
      await pawl.waitFor('next')
    })
    await worker.ready
    const { definition } = await kit.client.api.definitions.get({ name: fn.name })
    await kit.client.apply({ ...JSON.parse(definition?.source ?? ''), maskedFields: ['order'] }, { overwrite: true })
    const run = await start()
    await run.signal('decision', false)
    await kit.advance(0)
    assert.deepEqual((await pawl.replay(await run.record())).differences, [])
    rule = after
    assert.match(JSON.stringify(await pawl.check({ serve: [fn, ...stepsOf(name)] })), /"stalls":true.*approval rule/)
    await run.signal('next', null)
    await assert.rejects(run.result(), /approval rule has changed.*tool pay/)
    assert.equal(payments, before === 'not-applicable' ? 1 : 0)
  })
}

testModes('automatic approvals replay in parallel runs with delayed tool calls', async (t, mode, name) => {
  const { model } = await scriptedModel(t, Array(4).fill({ calls: { wait: order, pay: order, lookup: order } }))
  let payments = 0
  const tools = {
    wait: inFunction(toolOf(() => pawl.sleep('1m'))),
    pay: toolOf(() => ++payments),
    lookup: toolOf(() => 1),
  }
  const agent = new ai.ToolLoopAgent({
    ...durable(name, { model, tools }),
    toolApproval: { wait: 'approved', pay: 'approved' },
    toolCallConcurrency: 1,
    stopWhen: ai.isStepCount(2),
  })
  await serve(t, () => Promise.all(['a', 'b'].map(async (prompt) => (await agent[mode]({ prompt })).text))).run()
  assert.equal(payments, 4)
})
