import type { DescMessage, DescMethod, DescService, MessageInitShape, MessageShape } from '@bufbuild/protobuf'
import { AccessService, ProviderService } from '../gen/access_pb.js'
import { AuditService } from '../gen/audit_pb.js'
import { BuildService } from '../gen/build_pb.js'
import { ClusterService } from '../gen/cluster_pb.js'
import { DefinitionService } from '../gen/definition_pb.js'
import { EntityService } from '../gen/entity_pb.js'
import { EventService } from '../gen/event_pb.js'
import { ExecutionService } from '../gen/execution_pb.js'
import { FunctionService } from '../gen/function_pb.js'
import { HumanService } from '../gen/human_pb.js'
import { IntegrationService } from '../gen/integration_pb.js'
import { ListenerService } from '../gen/listener_pb.js'
import { NamespaceService } from '../gen/namespace_pb.js'
import { PolicyService } from '../gen/policy_pb.js'
import { QueueService } from '../gen/queue_pb.js'
import { RetentionService } from '../gen/retention_pb.js'
import { ScheduleService } from '../gen/schedule_pb.js'
import { SchemaService } from '../gen/schema_pb.js'
import { SettingService } from '../gen/setting_pb.js'
import { TaskService } from '../gen/task_pb.js'
import { WorkerService } from '../gen/worker_pb.js'
import { currentBranch } from '../replay/branch.js'
import type { CallOptions, Connection, Method } from '../rpc/connection.js'

interface Services {
  access: typeof AccessService
  audit: typeof AuditService
  builds: typeof BuildService
  cluster: typeof ClusterService
  definitions: typeof DefinitionService
  entities: typeof EntityService
  events: typeof EventService
  executions: typeof ExecutionService
  functions: typeof FunctionService
  human: typeof HumanService
  integrations: typeof IntegrationService
  listeners: typeof ListenerService
  namespaces: typeof NamespaceService
  policies: typeof PolicyService
  providers: typeof ProviderService
  queues: typeof QueueService
  retention: typeof RetentionService
  schedules: typeof ScheduleService
  schemas: typeof SchemaService
  settings: typeof SettingService
  tasks: typeof TaskService
  workers: typeof WorkerService
}

const services: Services = {
  access: AccessService,
  audit: AuditService,
  builds: BuildService,
  cluster: ClusterService,
  definitions: DefinitionService,
  entities: EntityService,
  events: EventService,
  executions: ExecutionService,
  functions: FunctionService,
  human: HumanService,
  integrations: IntegrationService,
  listeners: ListenerService,
  namespaces: NamespaceService,
  policies: PolicyService,
  providers: ProviderService,
  queues: QueueService,
  retention: RetentionService,
  schedules: ScheduleService,
  schemas: SchemaService,
  settings: SettingService,
  tasks: TaskService,
  workers: WorkerService,
}

type Call<M extends DescMethod> = (
  request?: MessageInitShape<M['input']>,
  options?: CallOptions,
) => M['methodKind'] extends 'unary' ? Promise<MessageShape<M['output']>> : AsyncIterable<MessageShape<M['output']>>

type Service<S extends DescService> = {
  [K in keyof S['method'] as S['method'][K]['methodKind'] extends 'bidi_streaming' ? never : K]: Call<S['method'][K]>
}

/** All RPCs of the cluster, with the messages of proto/api/v1. Payloads are JSON text, and 64-bit integers are bigints. */
export type Api = { readonly [K in keyof Services]: Service<Services[K]> }

export function createApi(connection: Connection): Api {
  const bind = (method: DescMethod) => {
    const call = (request = {}, options: CallOptions = {}) => {
      refuseInFunction(method)
      return method.methodKind === 'unary'
        ? connection.call(method, request, options)
        : read(connection, method, request, options)
    }
    return [method.localName, call]
  }
  const bindAll = ({ methods }: DescService) =>
    Object.fromEntries(methods.filter((method) => method.methodKind !== 'bidi_streaming').map(bind))
  return Object.fromEntries(Object.entries(services).map(([name, service]) => [name, bindAll(service)])) as Api
}

/** Stalls the calling function, if there is one. An error alone would be lost if the code did not await the request. */
export function refuseInFunction({ name }: { name: string }): void {
  const machine = currentBranch()?.machine
  if (!machine) return
  const alternative = name === 'Signal' ? ', or use the to method of pawl.signal' : ''
  const reason = `a function must not use a client, because every replay would repeat the ${name} request; move it into a step${alternative}`
  machine.stall(reason)
  throw new TypeError(reason)
}

/** A stream stops reading while this many messages wait for the consumer. */
const maxUnread = 16

/** Iterates over one server stream. It does not reconnect. */
async function* read<I extends DescMessage, O extends DescMessage>(
  connection: Connection,
  method: Method<I, O>,
  request: MessageInitShape<I>,
  { signal }: CallOptions,
): AsyncGenerator<MessageShape<O>> {
  const unread: MessageShape<O>[] = []
  let wake = () => {}
  let ended = false
  const receive = (message: MessageShape<O>) => {
    if (unread.push(message) > maxUnread) stream.hold(true)
    wake()
  }
  const stream = await connection.open(method, receive, signal)
  void stream.ended.then(() => {
    ended = true
    wake()
  })
  signal?.addEventListener('abort', stream.abort)
  try {
    stream.send(request)
    for (;;) {
      signal?.throwIfAborted()
      const message = unread.shift()
      if (message) {
        yield message
      } else if (ended) {
        const error = await stream.ended
        if (error) throw error
        return
      } else {
        stream.hold(false)
        await new Promise<void>((resolve) => (wake = resolve))
      }
    }
  } finally {
    signal?.removeEventListener('abort', stream.abort)
    stream.abort()
  }
}
