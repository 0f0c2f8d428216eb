// The entry point of the work stream thread. The thread owns the connection and renews the leases, so a
// step that blocks the main thread's event loop keeps its lease. It returns the tasks that cannot start meanwhile.
import { parentPort, workerData } from 'node:worker_threads'
import { messageOf } from '../errors.js'
import { WorkerService, type WorkResponse } from '../gen/worker_pb.js'
import { Backoff, pause } from '../rpc/backoff.js'
import { Connection } from '../rpc/connection.js'
import { PawlError } from '../rpc/error.js'
import { enableMillis } from '../rpc/features.js'
import { Claims } from './claims.js'
import { decodeWorkResponse } from './decoder.js'
import { sendName, sendRegistration } from './registration.js'
import { WorkStream } from './work-stream.js'
import type { ThreadData, WorkStreamEvent } from './messages.js'
import { type PackedCommand, packEvent, unpackCommand } from './packing.js'

/** How long a node may take to answer the remaining reports after the work stream has closed its side. */
const closeMillis = 2000
/** How long refused credentials are retried if they come from files. It covers the update of a Kubernetes secret. */
const credentialMillis = 300_000
/** How long a worker that has never been connected retries inconclusive errors. It covers the restart of a proxy. */
const startMillis = 5000
/** A stream that has lasted this long was accepted. A node sends no confirmation. */
const acceptedMillis = 12_000

const { config, claims } = workerData as ThreadData
/** These errors may come from a proxy, a single address or a temporary state of a node. */
const inconclusiveCodes = /^(no_streams|tls|tls_required|foreign|invalid_argument|internal|exhausted)$/
/** Only these errors of a stream can stop a worker, besides a refused credential. */
const fatalCodes = new Set([
  ...['malformed', 'invalid_argument', 'unimplemented', 'wrong_cluster', 'cluster_replaced', 'tls', 'tls_required'],
  ...['no_streams', 'no_namespace', 'namespaces_unsupported'],
])
const post = (events: WorkStreamEvent[]) => parentPort?.postMessage(events.map(packEvent))
const warn = (message: string) => post([{ type: 'warning', message }])
const connection = new Connection(config.settings, warn)
const workStream = new WorkStream(config, post, new Claims(claims))
let registered = false
/** The first registration has succeeded, so later ones repeat only the build or the application. */
let wasRegistered = false
let wasConnected = config.wasConnected ?? false
let inconclusiveAt: number | undefined
let lastInconclusive: PawlError | undefined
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
    if (workStream.drained.aborted) break
    const lasted = performance.now() - began
    if (lasted > acceptedMillis) deniedAt = inconclusiveAt = undefined
    if (lasted > closeMillis) {
      backoff.reset()
      failingSince = performance.now()
    }
    if (error) connection.noteOutage(failingSince, tolerate(error))
    // A cluster that was restored from a backup may lack the build or the application.
    if (config.registration.build || config.registration.application) registered = false
    await pause(backoff.next())
  }
  if (lastInconclusive && !wasConnected) throw lastInconclusive
}

async function register(): Promise<void> {
  if (registered) return
  const send = wasRegistered ? sendName : sendRegistration
  const states = await send(connection, config.registration, { signal: workStream.drained })
  for (const { warning } of states) if (warning) warn(warning)
  registered = wasRegistered = true
}

/** Serves one stream until it ends, and returns its error. */
async function serve(): Promise<PawlError | undefined> {
  let timer: NodeJS.Timeout | undefined
  const close = () => {
    stream.end()
    timer ??= setTimeout(() => stream.abort(), closeMillis)
  }
  let connected = false
  const receive = (message: WorkResponse) => {
    if (!connected) post([{ type: 'connection', connected: true, namespace: connection.reportedNamespace }])
    connected = true
    wasConnected = true
    workStream.receive(message)
    if (message.goElsewhere) workStream.closeStream()
  }
  const stream = await connection.open(WorkerService.method.work, receive, workStream.drained, decodeWorkResponse)
  if (workStream.drained.aborted) return undefined
  workStream.drained.addEventListener('abort', close)
  post([{ type: 'cluster', id: connection.cluster }])
  workStream.attach({ send: stream.send, congested: stream.congested, close })
  const error = await stream.ended
  workStream.drained.removeEventListener('abort', close)
  post([{ type: 'connection', connected: false }])
  workStream.streamEnded()
  clearTimeout(timer)
  return error
}

/** Returns an error that another stream may not have, and throws any other. */
function tolerate(error: unknown): PawlError {
  if (!(error instanceof PawlError)) throw error
  const inconclusive = error.fromProxy || inconclusiveCodes.test(error.code)
  const denied = /^(unauthenticated|permission_denied)$/.test(error.code)
  if (denied && (connection.credentials.renewable || (inconclusive && wasConnected))) {
    deniedAt ??= performance.now()
    if (performance.now() - deniedAt > credentialMillis) throw error
    connection.credentials.reload()
  } else if (!registered && error.code === 'conflict' && !config.registration.build) {
    conflictAt ??= performance.now()
    if (performance.now() - conflictAt > enableMillis) throw error
  } else if (denied || fatalCodes.has(error.code) || (!registered && !error.temporary)) {
    deniedAt = undefined
    lastInconclusive = error
    inconclusiveAt ??= performance.now()
    if (!inconclusive || (!wasConnected && performance.now() - inconclusiveAt > startMillis)) throw error
  }
  return error
}
