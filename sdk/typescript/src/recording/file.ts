// Reads the recording of an execution. docs/internals/protocol.md specifies the format.
import { readFile } from 'node:fs/promises'
import type { RequestContext } from '../context.js'
import { abbreviate, firstDifference } from '../difference.js'
import { messageOf } from '../errors.js'
import { CallKind, type FunctionRules, RecordedCall_Outcome as Outcome } from '../gen/function_pb.js'
import { parse, stringify } from '../json.js'
import { digest } from '../payload.js'
import type { Level } from '../replay/branch-path.js'
import type { CallRecord } from '../replay/journal.js'
import { ruleVersions } from '../spec.js'
import { checkChoice } from '../validation.js'

const formatVersion = 2
/** The optional fields that have the same form in a file and in a record. */
const optionalFields = [
  'compensation',
  'compensatedBy',
  'cleanup',
  'request',
  'unvalidated',
  'key',
  'strict',
  'unknownOutcome',
  'retried',
  'afterFailure',
  'handler',
  'orphaned',
  'refused',
  'undecided',
  'sameAs',
  'arrival',
  'deliverAt',
  'notHappened',
  'earlierError',
  'afterNewField',
] as const
const emptyLevel: Level = { id: 0, openedAfter: 0, item: 0, items: 0, startedAfter: 0 }

/** A call as the file has it. */
export interface FileCall extends Pick<CallRecord, 'id' | 'ref' | 'name' | (typeof optionalFields)[number]> {
  branch?: Partial<Level>[]
  kind: keyof typeof CallKind
  outcome: keyof typeof Outcome
  digest?: string
  entry?: number
  endedMillis?: number
  clockMillis?: number
  reason?: string
  input?: unknown
  output?: unknown
}

interface FileExecution {
  id: string
  name: string
  version: number
  function: boolean
  status: string
  input?: unknown
  output?: unknown
  context?: RequestContext | null
}

interface FileContent {
  format: string
  formatVersion: number
  execution: FileExecution
  entries?: number
  beganMillis?: number
  rules?: keyof typeof ruleVersions
  calls: FileCall[]
  attempts?: { serial: number; ref: string; status: string; output?: unknown }[]
  masked?: { ref: string; path: string; serial?: number }[]
  children?: FileContent[]
}

/** The recording of one execution of a function. */
export class Recording {
  readonly execution: FileExecution
  readonly entries: number
  readonly beganMillis: bigint
  readonly rules: FunctionRules | undefined
  /** The calls by reference name, in the order of their ids. */
  readonly calls: ReadonlyMap<string, FileCall>
  /** The masked paths by reference name, which is empty for the execution. */
  readonly masked = new Map<string, Set<string>>()
  readonly hasCancellation: boolean

  private constructor({
    execution,
    entries = 0,
    beganMillis = 0,
    rules,
    calls,
    attempts = [],
    masked = [],
  }: FileContent) {
    if (typeof execution?.name !== 'string' || !Array.isArray(calls))
      throw new TypeError('execution or calls is missing')
    if (!execution.function) {
      throw new TypeError(
        `${execution.name} is not a function; test a JSON workflow with \`pawl definition test --recording\``,
      )
    }
    for (const [i, call] of calls.entries()) checkCall(call, i)
    // If outputParameters has changed the execution's output, the function's last attempt has its result.
    const last = attempts.findLast(({ ref }) => ref === '$function')
    const returned = last?.status === 'COMPLETED' && last.output ? last : undefined
    this.execution = { ...execution, output: (returned ?? execution).output }
    this.entries = entries
    if (!Number.isSafeInteger(beganMillis)) throw new TypeError('beganMillis must be an integer')
    this.beganMillis = BigInt(beganMillis)
    checkChoice('rules', rules, Object.keys(ruleVersions))
    this.rules = rules && ruleVersions[rules]
    this.calls = new Map(calls.map((call) => [call.ref, call]))
    this.hasCancellation = calls.some(({ kind }) => kind === 'CANCELLATION')
    for (const { ref, path, serial } of masked) {
      if (serial && serial !== returned?.serial) continue
      const owner = serial ? '' : ref
      this.masked.set(owner, (this.masked.get(owner) ?? new Set<string>()).add(path))
    }
  }

  /** Reads a file or its bytes. executionId selects a descendant instead of the recorded execution. */
  static async read(source: string | URL | Uint8Array, executionId?: string): Promise<Recording> {
    const isBytes = ArrayBuffer.isView(source)
    const text = new TextDecoder().decode(isBytes ? source : await readFile(source))
    try {
      const root = parse(text) as FileContent | null
      if (root?.format !== 'pawl.recording' || !(root.formatVersion >= 1)) {
        throw new TypeError('this is not a recording; create one with `pawl execution record ID`')
      }
      if (root.formatVersion > formatVersion) {
        throw new TypeError(
          `formatVersion is ${root.formatVersion}, but this SDK reads only up to ${formatVersion}; upgrade it`,
        )
      }
      const content = [root, ...(root.children ?? [])].find(
        ({ execution }) => !executionId || execution.id === executionId,
      )
      if (!content) throw new TypeError(`it has no execution ${executionId}; record the parent with --children`)
      return new Recording(content)
    } catch (cause) {
      throw new TypeError(`read ${isBytes ? 'the recording' : source}: ${messageOf(cause)}`, { cause })
    }
  }

  /** Returns the records for a run. A masked call gets no arguments, and a digest that no input has. */
  records(): CallRecord[] {
    return [...this.calls.values()].map((call) => {
      const { id, ref, name, entry = 0, reason = '' } = call
      return {
        ...{ id, ref, name, entry, reason },
        ...Object.fromEntries(optionalFields.map((field) => [field, call[field]])),
        branch: call.branch?.map((level) => ({ ...emptyLevel, ...level })),
        endedMillis: BigInt(call.endedMillis ?? 0),
        clockMillis: BigInt(call.clockMillis ?? 0),
        kind: CallKind[call.kind],
        outcome: Outcome[call.outcome],
        digest: call.digest === undefined ? digest(`masked ${ref}`) : BigInt(call.digest),
        output: stringify(call.output ?? {}),
        input: call.digest === undefined || call.input === undefined ? '' : stringify(call.input),
        childKey: call.key,
      }
    })
  }

  /** Describes the first difference between a payload and its recorded value. It ignores masked paths. */
  compare(ref: string, side: 'input' | 'output', payload: unknown): string | undefined {
    const recorded = (ref ? this.calls.get(ref) : this.execution)?.[side] ?? {}
    return firstDifference(payload, recorded, side, 'the recording', this.masked.get(ref))
  }

  /** Throws unless the recording has a call with this reference name. */
  requireCall(option: string, ref: string): void {
    if (this.calls.has(ref)) return
    const refs = abbreviate([...this.calls.keys()].join(', '), 500) || 'none'
    throw new TypeError(`${option}: the recording has no call ${ref}; its reference names are: ${refs}`)
  }
}

function checkCall(call: FileCall | null, index: number): void {
  const valid = call && {
    ref: typeof call.ref === 'string',
    name: typeof call.name === 'string',
    kind: typeof CallKind[call.kind] === 'number',
    outcome: typeof Outcome[call.outcome] === 'number',
    branch: Array.isArray(call.branch ?? []),
    endedMillis: Number.isSafeInteger(call.endedMillis ?? 0),
    clockMillis: Number.isSafeInteger(call.clockMillis ?? 0),
    digest: /^\d+$/.test(call.digest ?? '0'),
  }
  for (const [field, ok] of Object.entries(valid ?? { ref: false })) {
    if (!ok) throw new TypeError(`calls[${index}].${field} is missing or has an unknown value`)
  }
}
