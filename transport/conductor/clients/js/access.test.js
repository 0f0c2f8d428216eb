import assert from 'node:assert/strict';
import { before, describe, test } from 'node:test';
import { OrkesClients, TaskHandler, noopLogger, simpleTask } from '@io-orkes/conductor-javascript';
import { clients, executor, named, nodes, reached, register, until } from './cluster.js';

const applications = clients.getApplicationClient();
const grants = clients.getAuthorizationClient();

// The SDK prefers these variables to the key in a client's configuration.
delete process.env.CONDUCTOR_AUTH_KEY;
delete process.env.CONDUCTOR_AUTH_SECRET;

// logIn returns the clients of an access key.
async function logIn(t, key, logger = noopLogger) {
  const own = await OrkesClients.from({ keyId: key.id, keySecret: key.secret, logger });
  t.after(() => own.getClient().stopBackgroundRefresh());
  return own;
}

describe('access control', { skip: process.env.SECURE === '0' }, () => {
  before(() => until('the cluster key and the CA have rotated', async () => (await nodes()).rotations > 0));

  test('an application has a name, tags, roles and access keys', async (t) => {
    const { id } = await applications.createApplication('Billing (test)');
    assert.equal((await applications.updateApplication(id, 'Billing')).name, 'Billing');
    await applications.addApplicationTag(id, { key: 'team', value: 'payments' });
    await applications.addApplicationTag(id, { key: 'tier', value: '1' });
    await applications.deleteApplicationTag(id, { key: 'tier', value: '1' });
    assert.deepEqual((await applications.getApplicationTags(id)).map((tag) => tag.value), ['payments']);
    assert.ok((await applications.getAllApplications()).some((app) => app.id === id));

    const key = await applications.createAccessKey(id);
    assert.equal((await applications.getAppByAccessKeyId(key.id)).id, id);
    const own = (await logIn(t, key)).getMetadataClient();
    await assert.rejects(own.getAllTaskDefs(), /lacks the permission definition\.read/);
    await applications.addApplicationRole(id, 'METADATA_MANAGER');
    assert.ok(Array.isArray(await own.getAllTaskDefs()));
    assert.equal((await applications.toggleAccessKeyStatus(id, key.id)).status, 'INACTIVE');
    await assert.rejects(own.getAllTaskDefs(), /disabled/);

    await applications.deleteAccessKey(id, key.id);
    assert.deepEqual(await applications.getAccessKeys(id), []);
    await applications.deleteApplication(id);
    await assert.rejects(applications.getApplication(id), /No such application/);
  });

  test('a restricted worker reaches only its task type', async (t) => {
    const [{ id }, type] = [await applications.createApplication('worker'), named('granted')];
    const subject = { type: 'USER', id: `app:${id}` };
    await applications.addApplicationRole(id, 'WORKER');
    await grants.grantPermissions({ subject, target: { type: 'TASK_DEF', id: type }, access: ['EXECUTE'] });
    assert.deepEqual(await grants.getPermissions('TASK_DEF', type), { EXECUTE: [subject] });

    const own = await logIn(t, await applications.createAccessKey(id));
    const workers = [{ taskDefName: type, execute: async () => ({ status: 'COMPLETED', outputData: {} }) }];
    const handler = await TaskHandler.create({ client: own.getClient(), workers, scanForDecorated: false, logger: noopLogger });
    await handler.startWorkers();
    t.after(() => handler.stopWorkers());
    const workflow = await executor.startWorkflow({ name: await register('restricted', [simpleTask('task', type, {})]), version: 1 });
    await reached(workflow, 'COMPLETED');

    const { response, error } = await own.getClient().get({
      url: '/api/tasks/poll/batch/js_other', security: [{ name: 'X-Authorization', type: 'apiKey' }], throwOnError: false,
    });
    assert.deepEqual([response.status, error.error], [403, 'ACCESS_DENIED']);
    await assert.rejects(own.getWorkflowClient().getExecution(workflow), /lacks the permission execution\.read/);
  });

  test('a wrong secret is refused', async (t) => {
    const key = { ...await applications.createAccessKey((await applications.createApplication('wrong')).id), secret: '0'.repeat(64) };
    // The SDK would retry for two minutes, so the logger ends the attempt at the first warning.
    await assert.rejects(logIn(t, key, { ...noopLogger, warn(text) { throw new Error(text); } }), /Initial token request failed/);
    const { response } = await clients.getClient().post({ url: '/api/token', body: { keyId: key.id, keySecret: key.secret }, throwOnError: false });
    assert.equal(response.status, 401);
  });
});
