// Sends a program's functions, step defaults and triggers to the cluster.
import { create } from '@bufbuild/protobuf'
import { BuildService } from '../gen/build_pb.js'
import { ClusterService } from '../gen/cluster_pb.js'
import { type Declaration, DeclarationSchema, FunctionService } from '../gen/function_pb.js'
import type { CallOptions, Connection } from '../rpc/connection.js'
import { PawlError } from '../rpc/error.js'
import { requireFeature } from '../rpc/features.js'
import { type FunctionRegistration, protocol, type Registration, type StepRegistration } from './messages.js'

/** The cluster's limit for one request. */
const maxSteps = 256
/** Deletes the tool that earlier code has declared. */
const noTool = { enabled: false }

interface RegistrationOptions extends CallOptions {
  /** Receives each name or trigger that pruning has removed, even if a later request fails. */
  onRemoved?: (name: string) => void
}

/** The fields that identify the sender in every registration of a step or a function. */
type Sender = Pick<Registration, 'domain' | 'application'>

/** Registers everything, and returns the state of each step and trigger. Repeating it is safe. */
export async function sendRegistration(
  connection: Connection,
  registration: Registration,
  options: RegistrationOptions,
): Promise<Declaration[]> {
  for (const { messageOrder, settings } of registration.functions) {
    if (settings) await requireFeature(connection, 'forward_only', options)
    if (messageOrder) await requireFeature(connection, messageOrder === 'code' ? 'message_order' : 'repairs', options)
  }
  const states = await sendName(connection, registration, options)
  if (registration.build) return states
  const { steps, functions, domain, application } = registration
  const sender = { domain, application }
  if (steps.some(({ defaults }) => defaults)) await requireFeature(connection, 'step_defaults', options)
  if (steps.some(({ defaults }) => defaults?.park)) await requireFeature(connection, 'repairs', options)
  if (functions.some(({ triggers }) => triggers?.length)) await requireFeature(connection, 'triggers', options)
  if (functions.some(({ entity, requests }) => entity || requests?.length)) {
    await requireFeature(connection, 'interaction', options)
  }
  if (functions.some(({ tool, requests }) => tool || requests?.some((request) => request.tool))) {
    await requireFeature(connection, 'tools', options)
  }
  const [program = ''] = functions.map(({ name }) => name).sort()
  // Steps come first, because a trigger can start its function immediately.
  for (let i = 0; i < steps.length; i += maxSteps) {
    states.push(...(await registerSteps(connection, steps.slice(i, i + maxSteps), { ...sender, program }, options)))
  }
  for (const target of functions) states.push(...(await registerFunction(connection, target, sender, options)))
  return states
}

/** Registers the pinned build or the named application, if there is one, and returns the warnings. */
export async function sendName(
  connection: Connection,
  registration: Registration,
  options: RegistrationOptions,
): Promise<Declaration[]> {
  if (registration.build) return registerBuild(connection, registration, options)
  return registration.application ? registerApplication(connection, registration, options) : []
}

async function registerApplication(connection: Connection, registration: Registration, options: RegistrationOptions) {
  const { application: name, domain, prune } = registration
  // A worker with a domain owns no name.
  const { steps, functions } = domain ? { steps: [], functions: [] } : registration
  const request = {
    name,
    prune,
    functions: functions.map((target) => ({ ...functionMessage(target), application: name })),
    steps: steps.map((step) => step.name),
    sharedSteps: steps.flatMap((step) => (step.shared ? step.name : [])),
  }
  try {
    await requireFeature(connection, 'applications', options)
    const { warnings, removed } = await connection.call(BuildService.method.registerApplication, request, options)
    for (const item of removed) options.onRemoved?.(item)
    return warnings.map((warning) => create(DeclarationSchema, { warning }))
  } catch (error) {
    throw error instanceof PawlError ? withLocation(error, `register application ${name}`) : error
  }
}

async function registerBuild(connection: Connection, registration: Registration, options: CallOptions) {
  const { build, steps, functions, hasStepDomain } = registration
  const domainSteps = hasStepDomain ? steps.map(({ name }) => name) : []
  const request = { name: build, steps: steps.map(stepMessage), functions: functions.map(functionMessage), domainSteps }
  try {
    await requireFeature(connection, 'builds', options)
    const { warnings } = await connection.call(BuildService.method.register, request, options)
    return warnings.map((warning) => create(DeclarationSchema, { warning }))
  } catch (error) {
    throw error instanceof PawlError ? withLocation(error, `register build ${build}`) : error
  }
}

function stepMessage({ name, defaults, fields, compensation, alsoRemote }: StepRegistration) {
  return { name, ...defaults, fields, compensation, alsoRemote }
}

function functionMessage(target: FunctionRegistration) {
  const { name, version, triggers, entity, strict, settings, tool = noTool } = target
  const requests = target.requests?.map((request) => ({ ...request, tool: request.tool ?? noTool }))
  const rules = { strict, forwardOnly: settings !== undefined, settings }
  return {
    name,
    version,
    protocol,
    entity,
    ...rules,
    inputFields: target.inputFields,
    stateFields: target.stateFields,
    stateVersion: target.stateVersion,
    fields: target.fields,
    requests,
    tool,
    triggers: triggers && { triggers: [...triggers] },
  }
}

async function registerSteps(
  connection: Connection,
  steps: StepRegistration[],
  worker: Sender & { program: string },
  options: CallOptions,
) {
  const request = { ...worker, steps: steps.map(stepMessage) }
  try {
    return (await connection.call(FunctionService.method.registerSteps, request, options)).declarations
  } catch (error) {
    if (!(error instanceof PawlError)) throw error
    if (error.code !== 'unimplemented' || steps.some(({ defaults }) => defaults)) {
      throw withLocation(error, 'register steps', steps)
    }
    await connection.call(ClusterService.method.status, {}, options) // An old node answers, unlike a restarting proxy.
    return []
  }
}

async function registerFunction(
  connection: Connection,
  target: FunctionRegistration,
  sender: Sender,
  options: CallOptions,
) {
  const { name, requests, triggers, location } = target
  const request = { ...functionMessage(target), ...sender }
  try {
    const response = await connection.call(FunctionService.method.register, request, options)
    if (response.protocol >= protocol) return [...response.settings, ...response.triggers]
    const problem = `the cluster does not support version ${protocol} of the function protocol`
    throw new PawlError('unimplemented', `${problem}; upgrade the servers first`)
  } catch (error) {
    if (!(error instanceof PawlError)) throw error
    const items = (error.problems[0]?.path ?? error.field).startsWith('requests') ? requests : triggers
    throw withLocation(error, `register function ${name}`, items, location)
  }
}

/** Adds the operation to an error, and the source location if a declaration is invalid. */
function withLocation(
  error: PawlError,
  operation: string,
  items: readonly { location?: string }[] = [],
  fallback = '',
) {
  const index = /^\w+\[(\d+)\]/.exec(error.problems[0]?.path ?? error.field)?.[1]
  const invalid = /^(malformed|invalid_definition|conflict)$/.test(error.code)
  const location = invalid && (items[Number(index)]?.location ?? fallback)
  error.message = `${location ? `${location}: ` : ''}${operation}: ${error.message}`
  return error
}
