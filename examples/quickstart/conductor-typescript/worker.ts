import { type ConductorWorker, TaskHandler, createConductorClient } from '@io-orkes/conductor-javascript';

const charge: ConductorWorker = {
  taskDefName: 'charge',
  async execute(task) {
    if (task.retryCount === 0) throw new Error('the bank does not answer'); // a retry to see
    return { status: 'COMPLETED', outputData: { payment: `paid-${task.inputData?.order}` } };
  },
};

const client = await createConductorClient(); // CONDUCTOR_SERVER_URL
const handler = await TaskHandler.create({ client, workers: [charge] });
await handler.startWorkers();
