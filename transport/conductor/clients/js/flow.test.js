import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import {
  doWhileTask, dynamicForkTask, dynamicTask, forkTaskJoin, generateInlineTask, httpTask, humanTask, joinTask, jsonJqTask,
  newLoopTask, setVariableTask, simpleTask, startWorkflowTask, subWorkflowTask, switchTask, taskDefinition, terminateTask, waitTaskDuration, waitTaskUntil,
} from '@io-orkes/conductor-javascript';
import { executor, metadata, named, open, reached, register, serve, until } from './cluster.js';

const run = async (name, input = {}) => executor.startWorkflow({ name, version: 1, input });
const inline = (ref, expression, inputs = {}) => generateInlineTask({ name: ref, taskReferenceName: ref, inputParameters: { evaluatorType: 'graaljs', expression, ...inputs } });

describe('tasks that the server does', { concurrency: true }, () => {
  test('a dynamic fork runs what a task has made, and its join collects it', async (t) => {
    const type = named('square');
    await serve(t, { taskDefName: type, concurrency: 5, execute: async ({ inputData: { n } }) => ({ status: 'COMPLETED', outputData: { n: n * n } }) });
    const name = await register('dynamic_fork', [
      inline('plan', `(function () {
        var tasks = [], inputs = {};
        for (var i = 0; i < $.width; i++) {
          tasks.push({ name: '${type}', taskReferenceName: 'square_' + i, type: 'SIMPLE' });
          inputs['square_' + i] = { n: i };
        }
        return { tasks: tasks, inputs: inputs };
      })()`, { width: '${workflow.input.width}' }),
      dynamicForkTask('fork', '${plan.output.result.tasks}', '${plan.output.result.inputs}'),
      joinTask('join', []),
    ], { outputParameters: { all: '${join.output}' } });
    const { output } = await reached(await run(name, { width: 30 }), 'COMPLETED');
    assert.equal(Object.keys(output.all).length, 30);
    assert.deepEqual(output.all.square_29, { n: 841 });
  });

  test('loops run by count and by condition', async () => {
    const name = await register('loop', [
      newLoopTask('count', 3, [inline('step', '$.i * 10', { i: '${count.output.iteration}' })]),
      doWhileTask('search', "$.probe['result'] < 4", [inline('probe', '$.i', { i: '${search.output.iteration}' })]),
    ], { outputParameters: { count: '${count.output}', search: '${search.output.iteration}' } });
    const { output, tasks } = await reached(await run(name), 'COMPLETED');
    assert.equal(output.count.iteration, 3);
    assert.deepEqual(output.count['3'].step.result, 30);
    assert.equal(output.search, 4);
    assert.ok(tasks.some((task) => task.referenceTaskName === 'step__3'));
  });

  test('a sub-workflow gets its input, is linked with its parent, and its failure goes up', async () => {
    const child = await register('child', [switchTask('which', '${workflow.input.which}', { good: [setVariableTask('set', { x: 1 })] }, [terminateTask('end', 'FAILED', 'not good')])],
      { outputParameters: { which: '${workflow.input.which}' } });
    const parent = await register('parent', [{ ...subWorkflowTask('sub', child, 1), inputParameters: { which: '${workflow.input.which}' } }],
      { outputParameters: { child: '${sub.output.which}' } });
    const done = await reached(await run(parent, { which: 'good' }), 'COMPLETED');
    assert.deepEqual(done.output, { child: 'good' });
    const below = await executor.getWorkflow(done.tasks[0].subWorkflowId, false);
    assert.deepEqual([below.parentWorkflowId, below.parentWorkflowTaskId], [done.workflowId, done.tasks[0].taskId]);
    const failed = await reached(await run(parent, { which: 'bad' }), 'FAILED');
    assert.match(failed.reasonForIncompletion, /not good/);
  });

  test('another workflow is started and not waited for', async () => {
    const other = await register('other', [{ name: 'hold', taskReferenceName: 'hold', type: 'WAIT' }]);
    const name = await register('starts', [startWorkflowTask('start', other, { from: '${workflow.workflowId}' }, 1)]);
    const done = await reached(await run(name), 'COMPLETED');
    const started = await executor.getWorkflow(done.tasks[0].outputData.workflowId, false);
    assert.deepEqual([started.status, started.input.from], ['RUNNING', done.workflowId]);
  });

  test('waits end by duration, by time and by whom they wait for', async () => {
    const name = await register('waits', [waitTaskDuration('nap', '1 seconds'), waitTaskUntil('past', '2020-01-01 00:00 GMT'), humanTask('person', { displayName: 'Sign here' })]);
    const began = Date.now();
    const id = await run(name);
    const person = await open(id, 'person');
    assert.ok(Date.now() - began >= 1000);
    assert.equal(person.status, 'IN_PROGRESS');
    await executor.updateTaskByRefName('person', id, 'COMPLETED', { signed: true });
    assert.deepEqual((await reached(id, 'COMPLETED')).output, { signed: true });
  });

  test('forks, choices, scripts, queries and variables give what they should', async () => {
    const name = await register('mixed', [
      ...forkTaskJoin('fork', [setVariableTask('set', { list: [3, 1, 2] })]),
      { ...jsonJqTask('sort', '.list | sort'), inputParameters: { queryExpression: '.list | sort', list: '${workflow.variables.list}' } },
      switchTask('size', '${workflow.input.size}', { big: [inline('many', '"big"')] }, [inline('few', '"small"')]),
    ], { outputParameters: { sorted: '${sort.output.result}', many: '${many.output.result}', few: '${few.output.result}' } });
    assert.deepEqual((await reached(await run(name, { size: 'big' }), 'COMPLETED')).output, { sorted: [1, 2, 3], many: 'big', few: null });
    assert.deepEqual((await reached(await run(name, { size: 'other' }), 'COMPLETED')).output, { sorted: [1, 2, 3], many: null, few: 'small' });
  });

  test('a task is chosen by name while the workflow runs', async (t) => {
    const type = named('chosen');
    await metadata.registerTask(taskDefinition({ name: type }));
    await serve(t, { taskDefName: type, execute: async (task) => ({ status: 'COMPLETED', outputData: { ran: task.taskDefName } }) });
    const name = await register('dynamic', [dynamicTask('pick', '${workflow.input.type}')]);
    assert.deepEqual((await reached(await run(name, { type }), 'COMPLETED')).output, { ran: type });
  });

  test('an HTTP task calls and tells what it was answered', async () => {
    const uri = process.env.PAWL_FAULTS;
    const name = await register('http', [httpTask('call', { uri, method: 'GET' })]);
    const { output } = await reached(await run(name), 'COMPLETED');
    assert.equal(output.response.statusCode, 200);
  });

  test('a failed workflow starts its failure workflow', async () => {
    const rescue = await register('rescue', [setVariableTask('note', { of: '${workflow.input.workflowId}' })], { outputParameters: { of: '${workflow.variables.of}' } });
    const name = await register('fails', [terminateTask('end', 'FAILED', 'on purpose')], { failureWorkflow: rescue });
    const failed = await reached(await run(name), 'FAILED');
    const id = await until('the failure workflow is named', async () => (await executor.getWorkflow(failed.workflowId, false)).output['conductor.failure_workflow']);
    assert.equal((await reached(id, 'COMPLETED')).output.of, failed.workflowId);
  });

  test('a task that no worker takes waits, and may be optional', async () => {
    const name = await register('nobody', [simpleTask('lost', named('nobody'), {}, true), setVariableTask('after', {})]);
    const id = await run(name);
    await open(id, 'lost');
    await executor.updateTaskByRefName('lost', id, 'FAILED_WITH_TERMINAL_ERROR', {});
    const done = await reached(id, 'COMPLETED');
    assert.equal(done.tasks[0].status, 'COMPLETED_WITH_ERRORS');
  });
});
