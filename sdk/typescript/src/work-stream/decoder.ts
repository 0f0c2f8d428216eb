// Decodes the responses of the work stream. Most of them answer an advance, and the protobuf library needs several
// times as long for these small messages as code that names their fields. The library decodes everything else.
import { create, fromBinary, mergeFromBinary } from '@bufbuild/protobuf'
import { BinaryReader, WireType } from '@bufbuild/protobuf/wire'
import type { AdvanceResult, CallReceipt } from '../gen/function_pb.js'
import { type ReportResult, type WorkResponse, WorkResponseSchema } from '../gen/worker_pb.js'

const varint = (field: number) => field * 8 + WireType.Varint
const delimited = (field: number) => field * 8 + WireType.LengthDelimited

/** Returns the same message as fromBinary, and throws the same errors. */
export function decodeWorkResponse(bytes: Uint8Array): WorkResponse {
  try {
    return readResponse(bytes)
  } catch {
    return fromBinary(WorkResponseSchema, bytes)
  }
}

function readResponse(bytes: Uint8Array): WorkResponse {
  const response = create(WorkResponseSchema)
  const reader = new BinaryReader(bytes)
  while (reader.pos < reader.len) {
    const start = reader.pos
    const [field, wireType] = reader.tag()
    const result = field * 8 + wireType === delimited(2) && readResult(reader, readEnd(reader))
    if (result) {
      response.results.push(result)
      continue
    }
    reader.pos = start
    reader.tag()
    reader.skip(wireType, field)
    mergeFromBinary(WorkResponseSchema, response, bytes.subarray(start, reader.pos))
  }
  return response
}

/** Reads the length of a nested message, and returns the offset of its end. */
function readEnd(reader: BinaryReader): number {
  const length = reader.uint32()
  return reader.pos + length
}

/** Like the functions below, it returns undefined if the message has a field that it does not handle. */
function readResult(reader: BinaryReader, end: number): ReportResult | undefined {
  const result: ReportResult = {
    $typeName: 'pawl.api.v1.ReportResult',
    call: 0n,
    position: '',
    cancelRequested: false,
    dropped: false,
  }
  while (reader.pos < end) {
    const tag = reader.uint32()
    if (tag === varint(1)) result.call = reader.uint64() as bigint
    else if (tag === delimited(2)) result.position = reader.string(true)
    else if (tag !== delimited(4) || result.advance) return undefined
    else if (!(result.advance = readAdvance(reader, readEnd(reader)))) return undefined
  }
  return reader.pos === end ? result : undefined
}

function readAdvance(reader: BinaryReader, end: number): AdvanceResult | undefined {
  const advance: AdvanceResult = { $typeName: 'pawl.api.v1.AdvanceResult', entries: 0, released: false, calls: [] }
  while (reader.pos < end) {
    const tag = reader.uint32()
    if (tag === varint(1)) advance.entries = reader.uint32()
    else if (tag === varint(2)) advance.released = reader.bool()
    else {
      const receipt = tag === delimited(3) && readReceipt(reader, readEnd(reader))
      if (!receipt) return undefined
      advance.calls.push(receipt)
    }
  }
  return reader.pos === end ? advance : undefined
}

function readReceipt(reader: BinaryReader, end: number): CallReceipt | undefined {
  const receipt: CallReceipt = {
    $typeName: 'pawl.api.v1.CallReceipt',
    id: 0,
    taskId: '',
    lease: 0n,
    responseMillis: 0n,
    idempotencyKey: '',
    traceparent: '',
    warning: '',
  }
  while (reader.pos < end) {
    const tag = reader.uint32()
    if (tag === varint(1)) receipt.id = reader.uint32()
    else if (tag === delimited(2)) receipt.taskId = reader.string(true)
    else if (tag === varint(3)) receipt.lease = reader.uint64() as bigint
    else if (tag === varint(4)) receipt.responseMillis = reader.int64() as bigint
    else if (tag === delimited(5)) receipt.idempotencyKey = reader.string(true)
    else if (tag === delimited(6)) receipt.traceparent = reader.string(true)
    else if (tag === delimited(7)) receipt.warning = reader.string(true)
    else return undefined
  }
  return reader.pos === end ? receipt : undefined
}
