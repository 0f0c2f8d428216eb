import assert from 'node:assert/strict';
import { test } from 'node:test';
import { ConductorWorkflow, simpleTask, taskDefinition } from '@io-orkes/conductor-javascript';
import { clients, executor, metadata, named } from './cluster.js';

test('a definition is registered, read back, replaced and deleted', async () => {
  const name = named('orders');
  const first = { name, version: 1, description: 'first', tasks: [simpleTask('pay', 'pay', { sum: '${workflow.input.sum}' })], timeoutSeconds: 60 };
  await metadata.registerWorkflowDef(first);
  await assert.rejects(metadata.registerWorkflowDef(first), /already exists/);
  await metadata.registerWorkflowDef({ ...first, description: 'second' }, true);
  await metadata.registerWorkflowDef({ ...first, version: 2 });

  const read = await metadata.getWorkflowDef(name, 1);
  assert.equal(read.description, 'second');
  assert.equal(read.timeoutSeconds, 60);
  assert.deepEqual(read.tasks[0].inputParameters, { sum: '${workflow.input.sum}' });
  assert.equal((await metadata.getWorkflowDef(name)).version, 2);
  assert.equal((await metadata.getAllWorkflowDefs()).filter((def) => def.name === name).length, 2);

  await metadata.unregisterWorkflow(name, 1);
  await assert.rejects(metadata.getWorkflowDef(name, 1), /No such workflow/);
});

test('a wrong definition is refused with the field that is wrong', async () => {
  const wrong = { name: named('wrong'), version: 1, tasks: [simpleTask('same', 'a', {}), simpleTask('same', 'b', {})] };
  await assert.rejects(metadata.registerWorkflowDef(wrong), /Validation failed/);
  const { error, response } = await clients.getClient().post({ url: '/api/metadata/workflow', body: wrong, throwOnError: false });
  assert.equal(response.status, 400);
  assert.match(error.validationErrors[0].message, /same/);
});

test('task types are registered, changed, listed and deleted', async () => {
  const [one, two] = [named('one'), named('two')];
  await metadata.registerTasks([taskDefinition({ name: one, retryCount: 7 }), taskDefinition({ name: two })]);
  await metadata.updateTask(taskDefinition({ name: one, retryCount: 2, responseTimeoutSeconds: 9, timeoutSeconds: 90 }));

  const read = await metadata.getTask(one);
  assert.equal(read.retryCount, 2);
  assert.equal(read.responseTimeoutSeconds, 9);
  assert.deepEqual((await metadata.getAllTaskDefs()).map((def) => def.name).filter((name) => [one, two].includes(name)).sort(), [one, two].sort());

  await metadata.unregisterTask(two);
  await assert.rejects(metadata.getTask(two), /No such task/);
});

test('tags stand on definitions and task types', async () => {
  const name = named('tagged');
  await metadata.registerWorkflowDef({ name, version: 1, tasks: [simpleTask('a', 'a', {})] });
  await metadata.registerTask(taskDefinition({ name }));
  const tag = { key: 'team', value: 'payments' };
  await metadata.addWorkflowTag(tag, name);
  await metadata.setTaskTags([tag], name);
  assert.deepEqual((await metadata.getWorkflowTags(name)).map(({ key, value }) => ({ key, value })), [tag]);
  assert.deepEqual((await metadata.getTaskTags(name)).map(({ key, value }) => ({ key, value })), [tag]);
  await metadata.deleteWorkflowTag(tag, name);
  assert.deepEqual(await metadata.getWorkflowTags(name), []);
});

test('the fluent builder registers and runs what it describes', async () => {
  const workflow = new ConductorWorkflow(executor, named('fluent'), 1)
    .add({ name: 'sum', taskReferenceName: 'sum', type: 'INLINE', inputParameters: { a: '${workflow.input.a}', evaluatorType: 'javascript', expression: '$.a + 1' } })
    .outputParameter('sum', '${sum.output.result}');
  await workflow.register(true);
  const run = await workflow.execute({ a: 41 });
  assert.equal(run.status, 'COMPLETED');
  assert.deepEqual(run.output, { sum: 42 });
});

test('secrets are told by their names only', async () => {
  const secrets = clients.getSecretClient();
  const key = named('secret');
  await secrets.putSecret(key, 'swordfish');
  assert.ok((await secrets.listAllSecretNames()).includes(key));
  await assert.rejects(secrets.getSecret(key), /Only workers/);
  await secrets.deleteSecret(key);
  assert.ok(!(await secrets.listAllSecretNames()).includes(key));
});
