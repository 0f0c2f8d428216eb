// Addresses of the lists behind numbers.
import { href } from '../address'
import { literal } from './complete'

type Conditions = Record<string, string | number | undefined>

export const query = (conditions: Conditions): string =>
  Object.entries(conditions)
    .flatMap(([field, value]) => (value === undefined ? [] : [`${field} = ${literal(String(value))}`]))
    .join(' AND ')

/** Adds a condition to a query, which may be empty. */
export const narrow = (query: string | undefined, condition: string): string =>
  query ? `(${query}) AND ${condition}` : condition

export const stalledQuery = 'stalled = true'

export const executionsWhere = (conditions: Conditions): string => href(['executions'], { query: query(conditions) })

export const tasksWhere = (conditions: Conditions): string => href(['tasks'], { query: query(conditions) })

export const buildHref = (build: string): string => href(['deployments', build.split('/')[0]], { build })

export const entityHref = (type?: string, key?: string): string => href(['entities', type], { key })

/** The id of a task is that of its execution with a serial in the last eight digits. */
export const executionOf = (taskId: string): string => taskId.slice(0, -8) + '00000000'

export const taskHref = (task = ''): string => href(['executions', executionOf(task)], { task })

/** The number of IDs that fit into the text of a query. */
export const maxIdsInQuery = 250
