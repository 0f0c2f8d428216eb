import type { MessageInitShape } from '@bufbuild/protobuf'
import type { ScheduleOptions } from './client/schedules.js'
import type { TriggerSchema } from './gen/function_pb.js'
import { encode } from './payload.js'
import { callerOf } from './stack.js'
import { checkKeys, validated } from './validation.js'

/** The cluster's limit for one function. */
const maxTriggers = 20

declare const inputType: unique symbol

/** Starts a function on a schedule or on an event. Create it with {@link cron} or {@link event}. */
export interface Trigger<In = unknown> {
  /** The name within the function. The schedule or event handler is named `FUNCTION.NAME`. */
  readonly name: string
  /** The file and line of the declaration. */
  readonly location: string
  /** @internal */
  readonly kind: MessageInitShape<typeof TriggerSchema>['kind']
  /** @hidden */
  readonly [inputType]?: [In]
}

/** Options of {@link cron}. */
export interface CronOptions<In> extends Pick<ScheduleOptions<In>, 'zone' | 'overlap' | 'catchup' | 'jitterSeconds'> {
  /** The function's input. The default is null. */
  input?: In
}

/** Options of {@link event}. */
export interface EventOptions {
  /** A JavaScript condition on the message, such as `$.total >= 100`. By default, every message matches. */
  condition?: string
  /** A template for the execution key, such as `'${order}'`. A message with a repeated key starts nothing. */
  key?: string
}

/**
 * Declares a cron schedule for the `triggers` option of a function. Each run finds its scheduled time in
 * `pawl.context()['pawl.scheduledTime']`, in RFC 3339 format.
 *
 * @param name - 1 to 64 letters, digits, underscores and hyphens, unique within the function.
 * @param expression - A cron expression such as `'0 2 * * *'`. The cluster validates it when the worker starts.
 * @throws `TypeError` if the name or an option is invalid.
 */
export function cron(name: string, expression: string, options?: CronOptions<undefined>): Trigger<undefined>
/** Declares a cron schedule with an input, which must match the function's input type. */
export function cron<const In>(name: string, expression: string, options: CronOptions<In> & { input: In }): Trigger<In>
export function cron(name: string, expression: string, options: CronOptions<unknown> = {}): Trigger {
  return validated(cron, `trigger ${name}`, () => {
    checkArguments(name, expression, "a cron expression, such as '0 2 * * *'")
    checkKeys(options, ['input', 'zone', 'overlap', 'catchup', 'jitterSeconds'])
    const value = { ...options, expression, input: encode(options.input) }
    return { name, location: callerOf(cron), kind: { case: 'cron', value } }
  })
}

/**
 * Declares an event handler for the `triggers` option of a function. Each message is the input of one execution.
 * Creating or changing the trigger needs the permission `definition.write`; see {@link register}.
 *
 * @param name - 1 to 64 letters, digits, underscores and hyphens, unique within the function.
 * @param source - The event, such as `'webhook:shop'`.
 * @throws `TypeError` if the name or an option is invalid.
 */
export function event(name: string, source: string, options: EventOptions = {}): Trigger<never> {
  return validated(event, `trigger ${name}`, () => {
    checkArguments(name, source, "an event, such as 'webhook:shop'")
    checkKeys(options, ['condition', 'key'])
    return { name, location: callerOf(event), kind: { case: 'event', value: { ...options, event: source } } }
  })
}

/** Validates the triggers of one function. */
export function checkTriggers(triggers: readonly Trigger[]): void {
  if (!Array.isArray(triggers) || !triggers.every((trigger) => trigger?.kind?.case)) {
    throw new TypeError('triggers must be an array of results of pawl.cron and pawl.event')
  }
  if (triggers.length > maxTriggers) {
    throw new TypeError(`there are ${triggers.length} triggers; at most ${maxTriggers} are allowed`)
  }
  const repeated = triggers.map(({ name }) => name).find((name, i, names) => names.indexOf(name) < i)
  if (repeated) throw new TypeError(`the trigger ${repeated} is declared twice; give each trigger its own name`)
}

function checkArguments(name: unknown, second: unknown, expected: string): void {
  if (typeof name !== 'string' || !/^[\w-]{1,64}$/.test(name)) {
    throw new TypeError('the name must have 1 to 64 letters, digits, underscores and hyphens')
  }
  if (typeof second !== 'string' || !second) throw new TypeError(`the second argument must be ${expected}`)
}
