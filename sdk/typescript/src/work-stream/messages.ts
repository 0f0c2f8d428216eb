// The messages between a worker's main thread and its work stream thread. They are copied, so they are plain data.
import type {
  CallNote_Kind,
  ContinueFunction_Compensations,
  FunctionRules,
  FunctionSettings,
  InlineCaller,
  NewCall as WireCall,
  RecordedCall,
} from '../gen/function_pb.js'
import type { Level } from '../replay/branch-path.js'
import type { Settings } from '../rpc/settings.js'
import type { EncodedDefaults } from '../step-defaults.js'
import type { TraceContext } from '../tracing.js'
import type { Trigger } from '../triggers.js'

/** The version of the function protocol that this SDK implements. */
export const protocol = 2

/** After this wait, a task may have reached a timeout that only the cluster knows. No timeout is below one second. */
export const lateMillis = 750

export interface WorkStreamConfig {
  settings: Settings
  /** The name of the stream, which no other stream has. */
  name: string
  queues: string[]
  sharedSteps?: string[]
  registration: Registration
  leaseMillis: number
  leaseOverrides: boolean
  /** A node has responded on a stream of an earlier session. */
  wasConnected?: boolean
}

/** The workerData of the work stream thread. */
export interface ThreadData {
  config: WorkStreamConfig
  /** The memory of the worker's Claims. */
  claims: SharedArrayBuffer
}

export interface Registration {
  /** If it is set, the declarations are stored in this build, and take effect at its promotion. */
  build?: string
  /** The name of an application that is not pinned. It is never set together with a build. */
  application?: string
  /** The registration lists the whole application, so the cluster removes its other names and triggers. */
  prune?: boolean | undefined
  /** The worker also serves its steps in a step domain. */
  hasStepDomain?: boolean
  /** All served steps. A step without defaults removes those that earlier code has declared. */
  steps: StepRegistration[]
  functions: FunctionRegistration[]
  /** The domain of the worker. */
  domain?: string | undefined
}

export interface StepRegistration {
  name: string
  location?: string
  defaults?: EncodedDefaults
  shared?: boolean | undefined
  /** The name of the step's compensation, or an empty string if it has none. */
  compensation?: string
  /** The process also declares a remote step with this name. */
  alsoRemote?: boolean
  fields?: PayloadFields
}

/** The declarations of an input and a result. Each is JSON text, or empty if the type is unknown. */
export interface PayloadFields {
  input: string
  result: string
}

export type EncodedSettings = Omit<FunctionSettings, '$typeName' | '$unknown'>

export interface FunctionRegistration {
  /** Set if and only if the function is forward-only. */
  settings?: EncodedSettings | undefined
  strict?: boolean | undefined
  messageOrder?: 'arrival' | 'code' | undefined
  name: string
  version: number
  location?: string
  /** The complete list. If it is unset, the function's triggers do not change. */
  triggers?: readonly Trigger[]
  /** The entity type, if the function is a method. */
  entity?: string | undefined
  /** The declared fields, or empty strings if they are unknown. */
  inputFields?: string | undefined
  stateFields?: string | undefined
  stateVersion?: number | undefined
  fields?: PayloadFields
  requests?: RequestRegistration[]
  tool?: ToolRegistration | undefined
}

/** An MCP tool. Each schema is JSON text, or empty. */
export interface ToolRegistration {
  enabled: true
  description: string
  inputSchema: string
  outputSchema: string
  /** The tool rejects undeclared arguments, although neither its validator nor an option asks for that. */
  closedByDefault: boolean
}

export interface RequestRegistration {
  name: string
  starts: boolean
  tool?: ToolRegistration | undefined
  location: string
  fields?: PayloadFields
}

/** A leased task. Later messages refer to it by its handle. */
export interface Task extends TraceContext {
  handle: number
  taskId: string
  executionId: string
  lease: bigint
  type: string
  ref: string
  retry: number
  input: string
  idempotencyKey: string
  replay: boolean
  step: boolean
  /** Set for a queued attempt of an inline step. Its input does not contain the arguments. */
  inline?: boolean | undefined
  /** The rules of the execution, if it has selected them. */
  rules?: FunctionRules | undefined
  /** In hex. */
  valueSeed?: string | undefined
  compensatedKey?: string | undefined
  context?: Record<string, string> | undefined
  checkpoint?: string | undefined
  /** For a method without records: the state of its entity. */
  entityState?: string | undefined
  /** See LeasedTask.field_origins. */
  fieldOrigins?: string | undefined
  secrets?: Record<string, string> | undefined
}

export type NewCall = Pick<WireCall, 'ref' | 'kind' | 'name' | 'digest' | 'input'> &
  Partial<Omit<WireCall, '$typeName' | '$unknown' | 'until' | 'compensation' | 'branch'>> & {
    branch?: Level[]
    until?: { seconds: bigint; nanos: number }
  }

/** The last part of an advance. */
export type Ending =
  | { case: 'suspend' | 'canceled'; value: Record<string, never> }
  | { case: 'return'; value: { output: string; entityState?: string; deleteEntity?: boolean } }
  | {
      case: 'fail'
      value: { reason: string; output: string; cause: string; unhandled: string[]; inputRejected?: boolean }
    }
  | { case: 'continue'; value: { input: string; compensations: ContinueFunction_Compensations } }

export interface Note {
  ref: string
  kind: CallNote_Kind
  deliverAt?: number
  reason?: string
}

export interface Advance {
  known: number
  done?: { handle: number; output: string } | undefined
  calls: NewCall[]
  drops: string[]
  interrupts: string[]
  notes: Note[]
  partial: boolean
  /** The options of the function. */
  rules?: FunctionRules | undefined
  strict?: boolean | undefined
  codeOrder?: boolean | undefined
  clockMillis?: bigint | undefined
  ending?: Ending | undefined
}

/** The report that ends a lease. */
export type Verdict =
  | { case: 'complete'; value: { output: string } }
  | {
      case: 'fail'
      value: {
        reason: string
        terminal?: boolean
        output?: string
        retryAfterMillis?: bigint
        codeMismatch?: boolean
        outdated?: boolean
        unusableResult?: boolean
        park?: boolean
      }
    }
  | { case: 'progress'; value: { callbackSeconds: number } }
  | { case: 'return'; value: Record<string, never> }

export const handBack: Verdict = { case: 'progress', value: { callbackSeconds: 0 } }

export type Command =
  | { type: 'advance'; handle: number; advance: Advance }
  | {
      type: 'read'
      handle: number
      from: number
      aboveEntry: number
      functionLease?: bigint | undefined
      inputs?: boolean
    }
  /** Ends a lease. With holdsSlot, an acknowledged event follows when the cluster has answered the verdict. */
  | { type: 'release'; handle: number; verdict: Verdict | undefined; holdsSlot?: boolean }
  /** Checks at once whether a lease still exists. The response is a renewed or a lost event. */
  | { type: 'renew'; handle: number }
  /** The response to a ping. */
  | { type: 'pong' }
  /** The worker takes no more tasks. */
  | { type: 'leave' }

export interface Commands {
  commands: Command[]
  /** The number of tasks that the worker has received so far, plus the slots that are free or hold a result. */
  capacity: number
}

export interface Receipt {
  id: number
  /** Set if the step is leased to this worker. */
  local?: Pick<Task, 'handle' | 'taskId' | 'lease' | 'idempotencyKey' | 'traceparent'>
}

export interface Page {
  entries: number
  calls: RecordedCall[]
  next: number
  beganMillis?: bigint | undefined
  rules?: FunctionRules | undefined
  codeOrder?: boolean | undefined
  fieldOrigins?: string | undefined
  /** Set on the first page that an inline step reads. */
  caller?: InlineCaller | undefined
}

/** An event for the run of one function. */
export type RunEvent = { handle: number } & (
  | { type: 'advanced'; entries: number; released: boolean; receipts: Receipt[] }
  | { type: 'page'; page: Page }
  | { type: 'push'; page: Page }
  | { type: 'rejected'; stale: boolean; code: string; message: string }
  | { type: 'lost' }
)

export type WorkStreamEvent =
  | RunEvent
  | { type: 'task'; task: Task }
  /** The response to a renew command, or to any renewal that has one of these flags. */
  | { type: 'renewed'; handle: number; cancelRequested: boolean; dropped: boolean }
  /** The work stream has returned a task to its queue. It ignores further commands for the task. */
  | { type: 'returned'; handle: number }
  /** Asks the main thread to show that its event loop runs. */
  | { type: 'ping' }
  /** The result of a step no longer needs its slot. */
  | { type: 'acknowledged' }
  /** The lease of a local step may have expired in transit. This event precedes the step's receipt. */
  | { type: 'late'; handle: number }
  /** The functions are registered, and the stream is open. */
  | { type: 'ready' }
  /** A node has responded on a new stream, or the stream has ended. */
  | { type: 'connection'; connected: boolean; namespace?: string }
  /** The id of the cluster that dispatches the tasks. */
  | { type: 'cluster'; id: string }
  /** The total time that a test cluster has skipped. */
  | { type: 'skipped'; millis: number }
  /** Pushed results may have been lost. */
  | { type: 'stale' }
  | { type: 'warning'; message: string }
  /** The warning of a call's receipt. The cluster may repeat it, but the worker logs it only once. */
  | { type: 'callWarning'; message: string }
  /** The worker is shutting down and all reports are answered, or the work stream has failed permanently. */
  | { type: 'stopped'; error?: { code: string; message: string } }
