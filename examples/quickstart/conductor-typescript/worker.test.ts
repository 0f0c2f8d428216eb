import assert from 'node:assert/strict';
import { execFileSync, fork } from 'node:child_process';
import { test } from 'node:test';
import { Consistency, OrkesClients, ReturnStrategy } from '@io-orkes/conductor-javascript';

test('an order is charged, shipped and closed', async (t) => {
  execFileSync('pawl', ['definition', 'apply', 'checkout.json']);
  const worker = fork('dist/worker.js');
  t.after(() => worker.kill());

  const input = { order: 'A1', returnWithin: '14 days' };
  const workflows = (await OrkesClients.from()).getWorkflowClient();
  const { workflowId } = await workflows.executeWorkflow({ name: 'checkout', input }, 'checkout', 1,
    crypto.randomUUID(), 'charge', 60, Consistency.DURABLE, ReturnStrategy.TARGET_WORKFLOW);
  assert.ok(workflowId);
  await workflows.updateTaskByRefName('shipped', workflowId, 'COMPLETED', { parcel: 'P7' });
  await workflows.updateTaskByRefName('returns', workflowId, 'COMPLETED', {}); // ends the timer early
  const done = await workflows.getWorkflow(workflowId, false);

  assert.equal(done.status, 'COMPLETED');
  assert.deepEqual(done.output, { payment: 'paid-A1', parcel: 'P7' });
});
