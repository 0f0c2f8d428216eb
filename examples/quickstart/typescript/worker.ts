import { type Task, work } from './pawl.js';

async function charge(task: Task<{ order: string }>): Promise<{ payment: string }> {
  if (task.retryCount === 0) throw new Error('the bank does not answer'); // a retry to see
  return { payment: `paid-${task.inputData.order}` };
}

await work('charge', charge);
