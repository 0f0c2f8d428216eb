import type { Startable } from '../declarations.js'
import type { Schedule } from '../gen/schedule_pb.js'
import { parse, stringify } from '../json.js'
import { encodeObject } from '../payload.js'
import type { CallOptions } from '../rpc/connection.js'
import { spec } from '../spec.js'
import type { JsonObject } from '../types.js'
import type { Api } from './api.js'
import { toDate } from './info.js'

export interface ScheduleOptions<In> extends CallOptions {
  /** A cron expression with five, six or seven fields. */
  cron: string
  /** An IANA time zone. The default is UTC. */
  zone?: string
  /** The input must be an object, because the scheduler adds fields such as _scheduledTime. */
  input?: In & object
  /** The effect of a run that is due while the previous one is open. */
  overlap?: 'ALLOW' | 'SKIP' | 'BUFFER_ONE' | 'CANCEL_PREVIOUS'
  /** The runs to start after an outage. */
  catchup?: 'LATEST' | 'ALL' | 'ONCE'
  jitterSeconds?: number
  paused?: boolean
}

export interface ScheduleInfo {
  name: string
  paused: boolean
  nextRun: Date | undefined
  /** The document as it was registered. */
  document: JsonObject
}

/** Starts functions and workflows on cron schedules. */
export class Schedules {
  /** @internal */
  constructor(private readonly api: Api) {}

  /** Creates or replaces a schedule. */
  async put<In>(name: string, target: Startable<In, unknown> | string, options: ScheduleOptions<NoInfer<In>>) {
    const started = typeof target === 'string' ? { kind: 'workflow', name: target, version: 0 } : target[spec]
    if (started.kind === 'step') throw new TypeError('a schedule starts a function or a workflow, but not a step')
    const input = parse(encodeObject(options.input ?? {}))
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

  async get(name: string, options?: CallOptions): Promise<ScheduleInfo> {
    return scheduleInfo((await this.api.schedules.get({ name }, options)).schedule as Schedule)
  }

  async *list(options?: CallOptions): AsyncIterable<ScheduleInfo> {
    let cursor = ''
    do {
      const page = await this.api.schedules.list({ cursor }, options)
      yield* page.schedules.map(scheduleInfo)
      cursor = page.next
    } while (cursor)
  }

  async pause(name: string, options: CallOptions & { reason?: string } = {}): Promise<void> {
    await this.api.schedules.pause({ name, reason: options.reason }, options)
  }

  async resume(name: string, options?: CallOptions): Promise<void> {
    await this.api.schedules.resume({ name }, options)
  }

  /** Starts a run now, and returns the id of its execution. */
  async run(name: string, options?: CallOptions): Promise<string> {
    return (await this.api.schedules.run({ name }, options)).executionId
  }

  async delete(name: string, options?: CallOptions): Promise<void> {
    await this.api.schedules.delete({ name }, options)
  }
}

function scheduleInfo({ name, paused, nextRun, source }: Schedule): ScheduleInfo {
  return { name, paused, nextRun: toDate(nextRun), document: parse(source || '{}') as JsonObject }
}
