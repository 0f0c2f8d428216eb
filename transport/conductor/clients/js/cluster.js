// The cluster that `pawl sandbox` announces in the environment, as the tests see it: the
// SDK's clients and workers, faults, and waiting for what must come.
import { after } from 'node:test';
import { setTimeout as pause } from 'node:timers/promises';
import { OrkesClients, TaskHandler, noopLogger } from '@io-orkes/conductor-javascript';

// With CI set, the SDK prints two lines for each result that a worker delivers.
delete process.env.CI;

// Long enough for a slow machine that has just lost a leader.
const patience = 60_000;

// until asks again and again until the answer is truthy, and returns it. When it gives up,
// it says what has not come, and how things stand.
export async function until(what, ask, stand = () => '') {
  const deadline = Date.now() + patience;
  for (;;) {
    const answer = await ask();
    if (answer) return answer;
    if (Date.now() > deadline) throw new Error(`after ${patience / 1000} s still waiting until ${what}${stand()}`);
    await pause(50);
  }
}

let made = 0;

// named makes a name that no other test and no earlier run has used.
export function named(what) {
  return `js_${what}_${process.pid}_${Date.now().toString(36)}_${++made}`;
}

export const clients = await OrkesClients.from({ logger: noopLogger });
// The timer that refreshes the token would keep the process alive.
after(() => clients.getClient().stopBackgroundRefresh());
export const executor = clients.getWorkflowClient();
export const metadata = clients.getMetadataClient();
export const tasks = clients.getTaskClient();

// serve runs workers by the SDK's own runner until the test is over.
export async function serve(t, ...workers) {
  const handler = await TaskHandler.create({
    client: clients.getClient(), workers, scanForDecorated: false, logger: noopLogger,
  });
  await handler.startWorkers();
  t.after(() => handler.stopWorkers());
  return handler;
}

// register makes a definition of tasks, with a name of its own, and returns the name.
export async function register(what, tasks, more = {}) {
  const name = named(what);
  await metadata.registerWorkflowDef({ name, version: 1, tasks, timeoutSeconds: 0, ...more });
  return name;
}

// reached waits until a workflow has a status, and returns the workflow with its tasks. It
// gives up at once when the workflow has ended in another way.
export async function reached(id, status) {
  let workflow;
  return until(`workflow ${id} is ${status}`, async () => {
    workflow = await executor.getWorkflow(id, true);
    if (workflow.status !== status && !['RUNNING', 'PAUSED'].includes(workflow.status)) {
      throw new Error(`workflow ${id} is ${workflow.status}, not ${status}: ${workflow.reasonForIncompletion}`);
    }
    return workflow.status === status && workflow;
  }, () => `: it is ${workflow.status}, ${workflow.tasks.map((task) => `${task.referenceTaskName} ${task.status} polled ${task.pollCount}`).join(', ')}`);
}

// open waits until a task is there and has not ended, and returns it.
export async function open(id, ref) {
  return until(`task ${ref} of ${id} is open`, async () => {
    const workflow = await executor.getWorkflow(id, true);
    return workflow.tasks.find((task) => task.referenceTaskName === ref && ['SCHEDULED', 'IN_PROGRESS'].includes(task.status));
  });
}

// fault asks the sandbox to kill or start nodes, and returns when they are gone or ready.
export async function fault(verb, node) {
  const answer = await fetch(`${process.env.PAWL_FAULTS}/${verb}?node=${node}`, { method: 'POST' });
  if (!answer.ok) throw new Error(`${verb} ${node}: ${answer.status} ${await answer.text()}`);
  return answer.json();
}

// nodes tells which nodes there are, which one leads, and which one the SDK talks to.
export async function nodes() {
  return (await fetch(process.env.PAWL_FAULTS)).json();
}
