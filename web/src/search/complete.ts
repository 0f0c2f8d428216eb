// What may come next in a query.
import { asText, childrenOf, fieldsOf } from '../json'

/** The fields of a list, each with values to offer. */
export type Vocabulary = Record<string, string[]>

const times = ['-5m', '-1h', '-1d', '-7d']

export const executionStatuses = ['RUNNING', 'PAUSED', 'COMPLETED', 'FAILED', 'TIMED_OUT', 'TERMINATED']

const shared = (definitions: string[]): Vocabulary => ({
  workflowType: definitions,
  startTime: times,
  endTime: times,
  updateTime: times,
  executionTime: [],
  correlationId: [],
  workflowId: [],
  reasonForIncompletion: [],
  input: [],
  output: [],
})

export const executionFields = (definitions: string[]): Vocabulary => ({
  status: executionStatuses,
  ...shared(definitions),
  version: [],
  idempotencyKey: [],
  parentWorkflowId: [],
  failedReferenceTaskNames: [],
  failedTaskNames: [],
  priority: [],
  createdBy: [],
  event: [],
  stalled: ['true', 'false'],
  stalledAt: [],
  failedCompensations: [],
  parkedCalls: [],
  unknownOutcomes: [],
  assumedRetries: [],
  differentInputs: [],
  remainingEffects: [],
  undeliveredCalls: [],
  caughtCancellations: [],
  build: [],
})

export const taskFields = (definitions: string[]): Vocabulary => ({
  status: [
    'SCHEDULED',
    'IN_PROGRESS',
    'COMPLETED',
    'COMPLETED_WITH_ERRORS',
    'FAILED',
    'FAILED_WITH_TERMINAL_ERROR',
    'TIMED_OUT',
    'CANCELED',
    'SKIPPED',
  ],
  taskType: [],
  taskDefName: [],
  taskReferenceName: [],
  ...shared(definitions),
  scheduledTime: times,
  queueWaitTime: [],
  domain: [],
  taskId: [],
  parked: ['true', 'false'],
})

export interface Payloads {
  input?: string
  output?: string
  variables?: string
}

/** Limits on the payload fields and values that are offered. */
const maxPaths = 200
const maxDepth = 4
const maxValueLength = 40

/** Returns the paths in some payloads, such as input.customer.name, each with the values found there. */
export function payloadFields(records: Payloads[]): Vocabulary {
  const paths = new Map<string, Set<string>>()
  function visit(value: unknown, path: string, depth: number) {
    if (depth > maxDepth || paths.size >= maxPaths) return
    // A path without an index matches any element of an array.
    if (Array.isArray(value)) return visit(value[0], path, depth + 1)
    const children = childrenOf(value)
    for (const [name, child] of children ?? []) if (/^[\w-]+$/.test(name)) visit(child, `${path}.${name}`, depth + 1)
    if (children) return
    const [values, text] = [paths.get(path) ?? new Set<string>(), asText(value)]
    paths.set(path, text && text.length <= maxValueLength ? values.add(text) : values)
  }
  for (const record of records)
    for (const root of ['input', 'output', 'variables'] as const) visit(fieldsOf(record[root]), root, 0)
  return Object.fromEntries([...paths].map(([path, values]) => [path, [...values]]))
}

/** A value as a query has to write it. */
export const literal = (value: string): string =>
  /^[\w.-]+$/.test(value) && !/^(and|or|in|is|not|null)$/i.test(value) ? value : `'${value.replace(/['\\*]/g, '\\$&')}'`

const token = /'(?:[^'\\]|\\.)*'?|"(?:[^"\\]|\\.)*"?|[<>!]=?|[=(),]|[^\s=<>!(),'"]+/g

/** What can stand at the end of text, in the place of what is there from an offset on. */
export function complete(text: string, fields: Vocabulary): { from: number; options: string[] } {
  const tokens: string[] = text.match(token) ?? []
  const begun = /[^\s=<>!(),]$/.test(text) ? tokens.pop()! : ''
  const [field, operator, ...values] = tokens
    .slice(tokens.findLastIndex((word) => /^(and|or)$/i.test(word)) + 1)
    .filter((word) => word !== '(')
  const inList = operator?.toUpperCase() === 'IN' && !values.includes(')')
  let options = ['AND', 'OR']
  if (!field) options = Object.keys(fields)
  else if (!Object.hasOwn(fields, field) && !/^(input|output|variables)\./.test(field))
    options = [] // plain words
  else if (!operator) options = field.endsWith('Time') ? ['>', '<'] : ['=', '!=', 'IN (']
  else if (!values.length || values.at(-1) === ',')
    options = Object.hasOwn(fields, field) ? fields[field].map(literal) : []
  else if (inList) options = [',', ')']
  return {
    from: text.length - begun.length,
    options: options.filter((option) => option !== begun && option.toLowerCase().includes(begun.toLowerCase())),
  }
}
