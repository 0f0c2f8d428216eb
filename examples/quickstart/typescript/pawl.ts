import { setTimeout as sleep } from 'node:timers/promises';

const node = (process.env.PAWL_ADDR ?? '127.0.0.1:8080').split(',')[0];

export interface Task<Input> {
  workflowInstanceId: string;
  taskId: string;
  lease: string;
  retryCount: number;
  inputData: Input;
}

type Handler<Input> = (task: Task<Input>) => Promise<object>;

/** Sends a GET to the REST API, or a POST if there is a body. */
export async function call(path: string, body?: object): Promise<string> {
  const response = await fetch(`http://${node}/api${path}`, {
    method: body ? 'POST' : 'GET',
    headers: { 'Content-Type': 'application/json' },
    body: JSON.stringify(body),
    signal: AbortSignal.timeout(70_000),
  });
  const text = await response.text();
  if (!response.ok) throw new Error(`${path}: ${response.status} ${text}`);
  return text;
}

async function attempt<Input>(handler: Handler<Input>, task: Task<Input>): Promise<object> {
  const ids = { workflowInstanceId: task.workflowInstanceId, taskId: task.taskId, lease: task.lease };
  try {
    return { ...ids, status: 'COMPLETED', outputData: await handler(task) };
  } catch (error) {
    console.warn(`task ${task.taskId} failed: ${error}`);
    return { ...ids, status: 'FAILED', reasonForIncompletion: String(error) };
  }
}

export async function work<Input>(type: string, handler: Handler<Input>): Promise<never> {
  console.info(`working on ${type} at ${node}`);
  for (;;) {
    try {
      const tasks: Task<Input>[] = JSON.parse(await call(`/tasks/poll/batch/${type}?timeout=5000`));
      for (const task of tasks) await call('/tasks', await attempt(handler, task));
    } catch (error) {
      console.warn(`${node}: ${error}; trying again`);
      await sleep(2000);
    }
  }
}
