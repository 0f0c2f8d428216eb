// postMessage copies and looks up the name of every property, so the most frequent messages travel as arrays.
import type { Command, WorkStreamEvent, NewCall, Receipt } from './messages.js'

export type PackedCommand = ReturnType<typeof packCommand>
export type PackedEvent = ReturnType<typeof packEvent>

export function packCommand(command: Command) {
  if (command.type !== 'advance') return command
  const { known, done, calls, drops, interrupts, notes, partial, ending, rules, strict } = command.advance
  return [
    command.handle,
    known,
    done?.handle,
    done?.output,
    calls.map(packCall),
    drops,
    interrupts,
    notes,
    partial,
    ending,
    rules,
    strict,
  ] as const
}

export function unpackCommand(packed: PackedCommand): Command {
  if ('type' in packed) return packed
  const [handle, known, step, output = '', calls, drops, interrupts, notes, partial, ending, rules, strict] = packed
  const done = step === undefined ? undefined : { handle: step, output }
  return {
    type: 'advance',
    handle,
    advance: { known, done, calls: calls.map(unpackCall), drops, interrupts, notes, partial, ending, rules, strict },
  }
}

function packCall({ ref, kind, name, digest, input, local, ...options }: NewCall) {
  return [ref, kind, name, digest, input, local, options] as const
}

function unpackCall([ref, kind, name, digest, input, local, options]: ReturnType<typeof packCall>): NewCall {
  return { ref, kind, name, digest, input, local, branchKnown: true, ...options }
}

export function packEvent(event: WorkStreamEvent) {
  if (event.type !== 'advanced') return event
  return [event.handle, event.entries, event.released, event.receipts.map(packReceipt)] as const
}

export function unpackEvent(packed: PackedEvent): WorkStreamEvent {
  if ('type' in packed) return packed
  const [handle, entries, released, receipts] = packed
  return { type: 'advanced', handle, entries, released, receipts: receipts.map(unpackReceipt) }
}

function packReceipt({ id, local }: Receipt) {
  return local ? ([id, local.handle, local.taskId, local.lease, local.idempotencyKey, local.traceparent] as const) : id
}

function unpackReceipt(packed: ReturnType<typeof packReceipt>): Receipt {
  if (typeof packed === 'number') return { id: packed }
  const [id, handle, taskId, lease, idempotencyKey, traceparent] = packed
  return { id, local: { handle, taskId, lease, idempotencyKey, traceparent } }
}
