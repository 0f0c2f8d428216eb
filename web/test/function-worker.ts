// Plays the worker of a function on a real Work stream, so that a test decides each report.
import { connect } from 'node:http2'
import type { LeasedTask, Report, WorkRequest, WorkResponse } from '../src/api/types'
import { expect, type Pawl } from './rig'

/** The size of the flags and the length before each message of a Connect stream. */
const prefixBytes = 5

function frame(request: WorkRequest): Buffer {
  const [prefix, body] = [Buffer.alloc(prefixBytes), Buffer.from(JSON.stringify(request))]
  prefix.writeUInt32BE(body.length, 1)
  return Buffer.concat([prefix, body])
}

async function* responses(stream: AsyncIterable<Buffer>): AsyncGenerator<WorkResponse> {
  let buffer = Buffer.alloc(0)
  for await (const chunk of stream) {
    buffer = Buffer.concat([buffer, chunk])
    while (buffer.length >= prefixBytes && buffer.length >= prefixBytes + buffer.readUInt32BE(1)) {
      const end = prefixBytes + buffer.readUInt32BE(1)
      yield JSON.parse(buffer.subarray(prefixBytes, end).toString())
      buffer = buffer.subarray(end)
    }
  }
}

export async function startFunction(pawl: Pawl, name: string): Promise<string> {
  await expect(() => pawl.call('Function.Register', { name, version: 1, protocol: 2 })).toPass({ timeout: 20_000 })
  return pawl.start(name)
}

/** Leases the next task of a function, and sends the reports one after another. */
export async function runFunction(pawl: Pawl, name: string, ...reports: Report[]): Promise<void> {
  const session = connect(pawl.urls[0])
  const stream = session.request({
    ':method': 'POST',
    ':path': '/pawl.api.v1.WorkerService/Work',
    'content-type': 'application/connect+json',
  })
  stream.write(frame({ hello: { worker: 'test', queues: [`${name}.v1`], functionProtocol: 2 }, credit: 1 }))
  let task: LeasedTask | undefined
  try {
    for await (const { tasks, results } of responses(stream)) {
      if (!tasks && !results) continue
      task ??= tasks![0]
      expect(results?.[0].error).toBeUndefined()
      if (!reports.length) return
      stream.write(frame({ reports: [{ ...reports.shift(), taskId: task.taskId, lease: task.lease }] }))
    }
    throw new Error('The stream ended before the last report was answered.')
  } finally {
    session.destroy()
  }
}
