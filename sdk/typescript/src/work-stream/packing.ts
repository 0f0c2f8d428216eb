// postMessage copies and looks up the name of every property, and allocates every object and array again. The most
// frequent messages therefore travel as flat arrays, and omit their empty parts.
import type { Command, WorkStreamEvent, NewCall, Receipt, Task } from './messages.js'

export type PackedCommand = ReturnType<typeof packCommand>
export type PackedEvent = ReturnType<typeof packEvent>

export function packCommand(command: Command) {
  if (command.type === 'release' && !command.verdict && !command.holdsSlot) return command.handle
  if (command.type !== 'advance') return command
  const { known, done, calls, drops, interrupts, notes, partial, ending, rules, strict, codeOrder } = command.advance
  const lists = drops.length + interrupts.length + notes.length > 0 ? ([drops, interrupts, notes] as const) : undefined
  return [
    command.handle,
    known,
    done?.handle,
    done?.output,
    calls.map(packCall),
    lists,
    partial,
    ending,
    rules,
    strict,
    codeOrder,
    command.advance.clockMillis,
  ] as const
}

export function unpackCommand(packed: PackedCommand): Command {
  if (typeof packed === 'number') return { type: 'release', handle: packed, verdict: undefined }
  if ('type' in packed) return packed
  const [handle, known, step, output = '', calls, lists, partial, ending, rules, strict, codeOrder, clockMillis] =
    packed
  const [drops, interrupts, notes] = lists ?? [[], [], []]
  const done = step === undefined ? undefined : { handle: step, output }
  return {
    type: 'advance',
    handle,
    advance: {
      known,
      done,
      calls: calls.map(unpackCall),
      drops,
      interrupts,
      notes,
      partial,
      ending,
      rules,
      strict,
      codeOrder,
      clockMillis,
    },
  }
}

function packCall({ ref, kind, name, digest, input, local, ...options }: NewCall) {
  return [ref, kind, name, digest, input, local, Object.keys(options).length > 0 ? options : undefined] as const
}

function unpackCall([ref, kind, name, digest, input, local, options]: ReturnType<typeof packCall>): NewCall {
  return { ref, kind, name, digest, input, local, branchKnown: true, ...options }
}

export function packEvent(event: WorkStreamEvent) {
  if (event.type === 'task') return packTask(event.task)
  if (event.type !== 'advanced') return event
  return [event.handle, event.entries, event.released, event.receipts.map(packReceipt)] as const
}

export function unpackEvent(packed: PackedEvent): WorkStreamEvent {
  if ('type' in packed) return packed
  if (packed.length !== 4) return { type: 'task', task: unpackTask(packed) }
  const [handle, entries, released, receipts] = packed
  return { type: 'advanced', handle, entries, released, receipts: receipts.map(unpackReceipt) }
}

function packTask(task: Task) {
  return [
    task.handle,
    task.taskId,
    task.executionId,
    task.lease,
    task.type,
    task.ref,
    task.retry,
    task.input,
    task.idempotencyKey,
    task.replay,
    task.step,
    task.inline,
    task.valueSeed,
    task.compensatedKey,
    task.context,
    task.checkpoint,
    task.entityState,
    task.secrets,
    task.traceparent,
    task.tracestate,
    task.rules,
    task.fieldOrigins,
  ] as const
}

/** The return type makes the compiler report a missing property. */
function unpackTask(packed: ReturnType<typeof packTask>): Task & Record<keyof Task, unknown> {
  return {
    handle: packed[0],
    taskId: packed[1],
    executionId: packed[2],
    lease: packed[3],
    type: packed[4],
    ref: packed[5],
    retry: packed[6],
    input: packed[7],
    idempotencyKey: packed[8],
    replay: packed[9],
    step: packed[10],
    inline: packed[11],
    valueSeed: packed[12],
    compensatedKey: packed[13],
    context: packed[14],
    checkpoint: packed[15],
    entityState: packed[16],
    secrets: packed[17],
    traceparent: packed[18],
    tracestate: packed[19],
    rules: packed[20],
    fieldOrigins: packed[21],
  }
}

function packReceipt({ id, local }: Receipt) {
  return local ? ([id, local.handle, local.taskId, local.lease, local.idempotencyKey, local.traceparent] as const) : id
}

function unpackReceipt(packed: ReturnType<typeof packReceipt>): Receipt {
  if (typeof packed === 'number') return { id: packed }
  const [id, handle, taskId, lease, idempotencyKey, traceparent] = packed
  return { id, local: { handle, taskId, lease, idempotencyKey, traceparent } }
}
