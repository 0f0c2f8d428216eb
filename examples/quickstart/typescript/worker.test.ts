import assert from 'node:assert/strict';
import { execFileSync, fork } from 'node:child_process';
import { test } from 'node:test';
import { call } from './pawl.js';

interface Execution { workflowId: string; status: string; output: unknown }

test('an order is charged, shipped and closed', async (t) => {
  execFileSync('pawl', ['definition', 'apply', 'checkout.json']);
  const worker = fork('dist/worker.js');
  t.after(() => worker.kill());

  const input = { order: 'A1', returnWithin: '14 days' };
  const start = '/workflow/execute/checkout/1?waitUntilTaskRef=charge&waitForSeconds=60';
  const { workflowId }: Execution = JSON.parse(await call(start, { input }));
  await call(`/tasks/${workflowId}/shipped/COMPLETED`, { parcel: 'P7' });
  // This ends the timer early.
  const done: Execution = JSON.parse(await call(`/tasks/${workflowId}/returns/COMPLETED/sync`, {}));

  assert.equal(done.status, 'COMPLETED');
  assert.deepEqual(done.output, { payment: 'paid-A1', parcel: 'P7' });
});
