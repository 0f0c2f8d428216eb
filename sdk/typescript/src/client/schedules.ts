import type { Startable } from '../declarations.js'
import type { Schedule } from '../gen/schedule_pb.js'
import { parse, stringify } from '../json.js'
import { encodeObject } from '../payload.js'
import type { CallOptions } from '../rpc/connection.js'
import { spec } from '../spec.js'
import type { JsonObject } from '../types.js'
import type { Api } from './api.js'
import { toDate } from './info.js'

/** Options of {@link Schedules.put}. */
export interface ScheduleOptions<In> extends CallOptions {
  /** A cron expression with five, six or seven fields. */
  cron: string
  /** An IANA time zone. The default is UTC. */
  zone?: string
  /** The input must be an object, because the scheduler adds fields such as _scheduledTime. */
  input?: In & object
  /** The behaviour if a run is due while an earlier one is open. The default is `'ALLOW'`. */
  overlap?: 'ALLOW' | 'SKIP' | 'BUFFER_ONE' | 'CANCEL_PREVIOUS'
  /** The missed runs to start after an outage: the newest (the default), all of them, or only the oldest. */
  catchup?: 'LATEST' | 'ALL' | 'ONCE'
  /** Spreads the runs over this many seconds. The default is 0. */
  jitterSeconds?: number
  /** Stores the schedule as paused. */
  paused?: boolean
}

/** Describes a schedule. */
export interface ScheduleInfo {
  /** The unique name of the schedule. */
  name: string
  /** True if the schedule starts no runs. */
  paused: boolean
  /** The time of the next run, if there is one. */
  nextRun: Date | undefined
  /** The document as it was registered. */
  document: JsonObject
}

/** Starts functions and workflows on cron schedules. */
export class Schedules {
  /** @internal */
  constructor(private readonly api: Api) {}

  /**
   * Creates or replaces a schedule.
   *
   * @param name - The unique name of the schedule.
   * @param target - The function or workflow to start, or its name.
   * @throws `TypeError` if the target is a step.
   * @throws {@link PawlError} if the cron expression or the time zone is invalid.
   */
  async put<In>(name: string, target: Startable<In, unknown> | string, options: ScheduleOptions<NoInfer<In>>) {
    const started = typeof target === 'string' ? { kind: 'workflow', name: target, version: 0 } : target[spec]
    if (started.kind === 'step') throw new TypeError('a schedule starts a function or a workflow, but not a step')
    const address = typeof target === 'string' ? undefined : target[spec].address
    const input = parse(address?.encode(options.input ?? {}) ?? encodeObject(options.input ?? {}))
    const source = stringify({
      name,
      cronExpression: options.cron,
      zoneId: options.zone,
      overlapPolicy: options.overlap,
      catchupPolicy: options.catchup,
      jitterSeconds: options.jitterSeconds,
      paused: options.paused,
      startWorkflowRequest: { name: started.name, version: started.version || undefined, input },
    })
    await this.api.schedules.put({ source }, options)
  }

  /**
   * Returns the schedule with this name.
   *
   * @throws {@link PawlError} with the code `not_found` if the schedule does not exist.
   */
  async get(name: string, options?: CallOptions): Promise<ScheduleInfo> {
    return scheduleInfo((await this.api.schedules.get({ name }, options)).schedule as Schedule)
  }

  /** Iterates over all schedules. */
  async *list(options?: CallOptions): AsyncIterable<ScheduleInfo> {
    let cursor = ''
    do {
      const page = await this.api.schedules.list({ cursor }, options)
      yield* page.schedules.map(scheduleInfo)
      cursor = page.next
    } while (cursor)
  }

  /**
   * Stops a schedule from starting runs.
   *
   * @throws {@link PawlError} with the code `not_found` if the schedule does not exist.
   */
  async pause(name: string, options: CallOptions & { reason?: string } = {}): Promise<void> {
    await this.api.schedules.pause({ name, reason: options.reason }, options)
  }

  /**
   * Resumes a paused schedule at its next run time.
   *
   * @throws {@link PawlError} with the code `not_found` if the schedule does not exist.
   */
  async resume(name: string, options?: CallOptions): Promise<void> {
    await this.api.schedules.resume({ name }, options)
  }

  /**
   * Starts a run now, and returns the id of its execution.
   *
   * @throws {@link PawlError} with the code `not_found` if the schedule does not exist.
   */
  async run(name: string, options?: CallOptions): Promise<string> {
    return (await this.api.schedules.run({ name }, options)).executionId
  }

  /** Deletes a schedule. Its running executions continue. */
  async delete(name: string, options?: CallOptions): Promise<void> {
    await this.api.schedules.delete({ name }, options)
  }
}

function scheduleInfo({ name, paused, nextRun, source }: Schedule): ScheduleInfo {
  return { name, paused, nextRun: toDate(nextRun), document: parse(source || '{}') as JsonObject }
}
