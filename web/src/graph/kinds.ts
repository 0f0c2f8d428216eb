// The icon, shape and caption of each kind of step.
import { words } from '../format'
import type { IconName } from '../ui/icon'
import type { Step } from './steps'

const typesByIcon: Partial<Record<IconName, string[]>> = {
  worker: ['SIMPLE', 'DYNAMIC', '$step'],
  decision: ['SWITCH', 'DECISION'],
  fork: ['FORK_JOIN', 'FORK_JOIN_DYNAMIC'],
  join: ['JOIN', 'EXCLUSIVE_JOIN'],
  loop: ['DO_WHILE', '$compensation'],
  stopped: ['TERMINATE', 'TERMINATE_WORKFLOW', '$cancellation'],
  clock: ['WAIT', 'YIELD'],
  person: ['HUMAN'],
  globe: ['HTTP', 'HTTP_POLL', 'GRPC', '$callback'],
  code: ['INLINE', 'LAMBDA', 'JSON_JQ_TRANSFORM', 'SET_VARIABLE', 'BUSINESS_RULE', '$function', '$value'],
  graph: ['SUB_WORKFLOW', 'START_WORKFLOW', 'GET_WORKFLOW'],
  message: ['PULL_WORKFLOW_MESSAGES', 'WAIT_FOR_WEBHOOK', '$signal', '$request', '$receive', '$reply', '$send'],
  bolt: ['EVENT', 'KAFKA_PUBLISH'],
  skipped: ['NOOP'],
}

export const kindIcon = (type: string): IconName =>
  (Object.keys(typesByIcon) as IconName[]).find((icon) => typesByIcon[icon]!.includes(type)) ?? 'plug'

const kindNames: Partial<Record<string, string>> = {
  SIMPLE: 'Worker task',
  SUB_WORKFLOW: 'Child',
  START_WORKFLOW: 'Detached child',
  $receive: 'Request wait',
  $send: 'Sent signal',
  $compensation: 'Registered compensation',
  $cancellation: 'Cancellation request',
}

/** The names that the SDKs use for the calls of a function. */
const callNames: Partial<Record<string, string>> = { WAIT: 'Sleep', SET_VARIABLE: 'Set state' }

/** The name of a step type for display, such as "Worker task" or "HTTP poll". */
export const kindName = (type = '', isCall = false): string =>
  (isCall ? callNames[type] : undefined) ??
  kindNames[type] ??
  words(type.replace('$', '')).replace(/\b(http|grpc|json|llm|mcp|jdbc|jwt|api|pdf)\b/gi, (acronym) =>
    acronym.toUpperCase(),
  )

/** The name of a step for display. A function's own step shows its queue, NAME.vVERSION. */
export const title = ({ ref, name, repeated }: { ref?: string; name?: string; repeated?: boolean }): string =>
  (repeated || ref === '$function' || ref === '$request' ? name : ref) ?? ''

/** The second line of a node. It names the task type of a worker step, unless that repeats the first line. */
export const caption = ({ type, name, ref }: Step): string =>
  type === 'SIMPLE' && name !== ref ? `Worker: ${name}` : kindName(type)

/** The SVG path of a node's outline: a hexagon for a decision, a pill for a termination, otherwise a box. */
export function outline(type: string, width: number, height: number): string {
  const icon = kindIcon(type)
  if (icon === 'decision')
    return `M12 0H${width - 12}L${width} ${height / 2}L${width - 12} ${height}H12L0 ${height / 2}Z`
  const r = icon === 'stopped' ? height / 2 : 8
  const arc = (x: number, y: number) => `A${r} ${r} 0 0 1 ${x} ${y}`
  return `M${r} 0H${width - r}${arc(width, r)}V${height - r}${arc(width - r, height)}H${r}${arc(0, height - r)}V${r}${arc(r, 0)}Z`
}

/** Reports whether a task type has the form of a function's queue, NAME.vVERSION. */
export const isFunctionType = (name = ''): boolean => /\.v\d+$/.test(name)
