// The other tests share a cluster with access control, so this test starts its own node.
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { createInterface } from 'node:readline';
import { test } from 'node:test';
import { OrkesClients, noopLogger } from '@io-orkes/conductor-javascript';

test('a cluster without access control accepts any key', async (t) => {
  const sandbox = spawn('../../../../bin/pawl', ['sandbox', '--skip-time', '--nodes=1'], { stdio: ['pipe', 'pipe', 'inherit'] });
  t.after(() => sandbox.stdin.end());
  const [line] = await once(createInterface(sandbox.stdout), 'line');
  // The SDK prefers these variables to a client's configuration.
  Object.assign(process.env, { CONDUCTOR_SERVER_URL: JSON.parse(line).conductor, CONDUCTOR_AUTH_KEY: 'key', CONDUCTOR_AUTH_SECRET: 'secret' });
  const clients = await OrkesClients.from({ logger: noopLogger });
  t.after(() => clients.getClient().stopBackgroundRefresh());
  assert.ok((await clients.getClient().getAuthenticationHeaders())['X-Authorization']);
  assert.ok(Array.isArray(await clients.getMetadataClient().getAllTaskDefs()));
});
