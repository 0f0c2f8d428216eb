// The entry point of the work stream thread. The thread owns the connection and renews the leases, so a
// step that blocks the main thread's event loop loses neither its own lease nor that of another task.
import { parentPort, workerData } from 'node:worker_threads'
import { messageOf } from '../errors.js'
import { FunctionService } from '../gen/function_pb.js'
import { WorkerService, type WorkResponse } from '../gen/worker_pb.js'
import { Backoff, pause } from '../rpc/backoff.js'
import { Connection } from '../rpc/connection.js'
import { PawlError } from '../rpc/error.js'
import { WorkStream } from './work-stream.js'
import { protocol, type WorkStreamConfig, type WorkStreamEvent } from './messages.js'
import { type PackedCommand, packEvent, unpackCommand } from './packing.js'

/** How long a node may take to answer the remaining reports after the work stream has closed its side. */
const closeMillis = 2000
/** How long refused credentials are retried if they come from files. It covers the update of a Kubernetes secret. */
const credentialMillis = 300_000
/** A stream that has lasted this long was accepted. A node sends no confirmation. */
const acceptedMillis = 12_000
/** How long a conflict is retried. A new cluster refuses functions until its leader knows the versions of all nodes. */
const enableMillis = 3000

const config = workerData as WorkStreamConfig
const post = (events: WorkStreamEvent[]) => parentPort?.postMessage(events.map(packEvent))
const warn = (message: string) => post([{ type: 'warning', message }])
const connection = new Connection(config.settings, warn)
const workStream = new WorkStream(config, post)
let deniedAt: number | undefined
let conflictAt: number | undefined

parentPort?.on('message', ([capacity, commands]: [number, PackedCommand[]]) =>
  workStream.execute({ capacity, commands: commands.map(unpackCommand) }),
)
run().then(
  () => post([{ type: 'stopped' }]),
  (error: unknown) => {
    const code = error instanceof PawlError ? error.code : 'internal'
    post([{ type: 'stopped', error: { code, message: messageOf(error) } }])
  },
)

async function run(): Promise<void> {
  const backoff = new Backoff()
  let failingSince = performance.now()
  while (!workStream.drained.aborted) {
    const began = performance.now()
    let error: unknown
    try {
      await register()
      error = await serve()
    } catch (thrown) {
      error = thrown
    }
    if (workStream.drained.aborted) return
    const lasted = performance.now() - began
    if (lasted > acceptedMillis) deniedAt = undefined
    if (lasted > closeMillis) {
      backoff.reset()
      failingSince = performance.now()
    }
    if (error) connection.noteOutage(failingSince, tolerate(error))
    await pause(backoff.next())
  }
}

async function register(): Promise<void> {
  for (let next; (next = config.functions[0]); config.functions.shift()) {
    const { name } = next
    const response = await connection
      .call(FunctionService.method.register, { ...next, protocol }, { signal: workStream.drained })
      .catch((error: unknown) => {
        if (error instanceof PawlError) error.message = `register function ${name}: ${error.message}`
        throw error
      })
    if (response.protocol < protocol) {
      const problem = `the cluster does not support version ${protocol} of the function protocol`
      throw new PawlError('unimplemented', `register function ${name}: ${problem}; upgrade the servers first`)
    }
  }
}

/** Serves one stream until it ends, and returns its error. */
async function serve(): Promise<PawlError | undefined> {
  let timer: NodeJS.Timeout | undefined
  const close = () => {
    stream.end()
    timer ??= setTimeout(() => stream.abort(), closeMillis)
  }
  const receive = (message: WorkResponse) => {
    workStream.receive(message)
    if (message.goElsewhere) workStream.closeStream()
  }
  const stream = await connection.open(WorkerService.method.work, receive, workStream.drained)
  if (workStream.drained.aborted) return undefined
  workStream.drained.addEventListener('abort', close)
  workStream.attach({ send: stream.send, close })
  const error = await stream.ended
  workStream.drained.removeEventListener('abort', close)
  workStream.streamEnded()
  clearTimeout(timer)
  return error
}

/** Returns an error that another stream may not have, and throws any other. */
function tolerate(error: unknown): PawlError {
  if (!(error instanceof PawlError)) throw error
  if (/^(unauthenticated|permission_denied)$/.test(error.code)) {
    deniedAt ??= performance.now()
    if (!connection.credentials.renewable || performance.now() - deniedAt > credentialMillis) throw error
    connection.credentials.reload()
  } else if (config.functions.length > 0 && error.code === 'conflict') {
    conflictAt ??= performance.now()
    if (performance.now() - conflictAt > enableMillis) throw error
  } else if (config.functions.length > 0 && !error.temporary) {
    throw error
  } else if (
    /^(malformed|invalid_argument|unimplemented|wrong_cluster|tls|tls_required|no_streams)$/.test(error.code)
  ) {
    throw error
  }
  return error
}
