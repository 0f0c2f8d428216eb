// The TypeScript SDK of Pawl: durable functions, workers and a client.
export { attempt, checkpoint, emit, flush, lastCheckpoint, log } from './attempt.js'
export type { Callable, ChildOptions, EffectOptions, StepCallOptions } from './call-options.js'
export { type Callback, callback, type CallbackHandle, type CallbackOptions, callbackUrl } from './callback.js'
export {
  canceled,
  cancelSignal,
  compensate,
  continueWith,
  each,
  executionId,
  now,
  race,
  random,
  replaying,
} from './calls.js'
export { setState, shield, since, sleep, sleepUntil, spawn, uuid, waitFor, type WaitOptions } from './calls.js'
export { check, type CheckOptions, type Finding } from './check.js'
export type { Api } from './client/api.js'
export type { Advice } from './advice.js'
export { Client } from './client/client.js'
export type { ApplyOptions, BulkOptions, ClientOptions, SearchOptions, StartOptions } from './client/client.js'
export { type Execution, ExecutionFailed, type OperationOptions, type SignalOptions } from './client/execution.js'
export type { Change, Chunk } from './client/follow.js'
export type { RemainingCompensation } from './client/compensations.js'
export type { ExecutionInfo, MissingCompensation, Status, TaskInfo, TaskStatus, UncertainCall } from './client/info.js'
export type { Remedy, Resolution } from './client/remedies.js'
export type { ParkedCalls, RepairOptions, RerunOptions, RestartOptions } from './client/repairs.js'
export type { RetryOptions, UpgradeOptions } from './client/repairs.js'
export type { ScheduleInfo, ScheduleOptions, Schedules } from './client/schedules.js'
export { context, type RequestContext, withContext } from './context.js'
export {
  durableFn,
  type DurableFunctionOptions,
  fn,
  remoteFn,
  remoteStep,
  step,
  task,
  workflow,
} from './declarations.js'
export type { Declare, Fn, FunctionOptions, RemoteOptions, Startable, Step, StepOptions, Task } from './declarations.js'
export type { Duration } from './duration.js'
export { deleteEntity, entity, entityKey, method, remoteEntity } from './entity/entity.js'
export type { Entity, EntityHandle, EntityOptions, Method, MethodOptions } from './entity/entity.js'
export { BadSignal, CallError, Canceled, Dropped, Failure, type FailureOptions } from './errors.js'
export { RetryAfter, Snooze, StepFailed, Terminal, TimedOut } from './errors.js'
export type { FunctionSettings } from './function-settings.js'
export { type InlineStep, inlineStep } from './inline-step.js'
export { parse as parseJson, PayloadError, stringify as stringifyJson } from './json.js'
export type { Logger } from './log.js'
export type { Schema } from './payload.js'
export type { ReplayCall, ReplayOutcome, ReplayStatus } from './recording/outcome.js'
export { replay, type ReplayOptions } from './recording/replay.js'
export { register, type RegisterOptions } from './register.js'
export type { PlannedCall, RepairGroup, RepairPlan } from './repair-plan.js'
export type { Future } from './replay/branch.js'
export { type ReceivedRequest, type Request, request, type RequestOptions, type RequestTarget } from './request.js'
export { type ProvidedResource, type Resource, resource } from './resources.js'
export type { CallOptions } from './rpc/connection.js'
export { PawlError } from './rpc/error.js'
export type { ConnectionOptions } from './rpc/settings.js'
export { PayloadKeys, type Sealed } from './sealed.js'
export { handler, type HandlerOptions, nodeHandler } from './serverless/handler.js'
export { type Signal, signal } from './signal.js'
export { type Declaration, declared } from './spec.js'
export type { Retries, StepDefaults } from './step-defaults.js'
export type { RemainingEffect } from './entity/remaining-effects.js'
export { terminalErrors } from './terminal-errors.js'
export type { ToolOptions } from './tool.js'
export { cron, type CronOptions, event, type EventOptions, type Trigger } from './triggers.js'
export type { Json, JsonObject } from './types.js'
export type { Stall } from './worker/function-run.js'
export type { Middleware } from './worker/middleware.js'
export type { Attempt } from './worker/step-run.js'
export { serve, Worker, type WorkerOptions } from './worker/worker.js'
