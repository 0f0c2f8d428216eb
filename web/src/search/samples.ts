// Loads a few listed records with their payloads, for the completions of the search box.
import { call } from '../api/call'
import type { Execution, FoundTask } from '../api/types'
import type { Payloads } from './complete'

/** Payloads can be large, so few are loaded. */
const maxSamples = 5

/** Returns the first record of each kind. */
const sample = <T>(records: T[], kind: (record: T) => string | undefined): T[] =>
  records.filter((record, i) => records.findIndex((other) => kind(other) === kind(record)) === i).slice(0, maxSamples)

export const sampleExecutions = (listed: Execution[] = []): Promise<Payloads[]> =>
  Promise.all(
    sample(listed, ({ definition }) => definition).map(
      async ({ id }) => (await call('Execution.Get', { executionId: id })).execution ?? {},
    ),
  )

export const sampleTasks = (listed: FoundTask[] = []): Promise<Payloads[]> =>
  Promise.all(
    sample(listed, ({ task }) => task?.name).map(
      async ({ task }) => (await call('Task.Get', { taskId: task?.id })).task ?? {},
    ),
  )
