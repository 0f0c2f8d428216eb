// Reads the queues, and shows the state of one. The home page and the page of queues share these parts.
import { href } from '../address'
import { call } from '../api/call'
import { useLive } from '../api/live'
import type { Queue, TaskStatus, Worker } from '../api/types'
import { duration, millis } from '../format'
import { tasksWhere } from '../search/links'
import { Badge } from '../ui/status'

type Served = Queue & { servers: Worker[] }

/** All queues, each with the workers that ask for it. */
export function useQueues() {
  return useLive(async () => {
    const [{ queues = [], position }, { workers = [], unreached }] = await Promise.all([
      call('Queue.List'),
      call('Worker.List'),
    ])
    const served = queues
      .filter(({ name }) => !name?.startsWith('$'))
      .map((queue): Served => ({ ...queue, servers: workers.filter((worker) => worker.queues?.includes(queue.name!)) }))
    return { queues: served, workers, unreached, position }
  }, null)
}

export const conditions = ({ name = '', type = '' }: Queue, status: TaskStatus) => ({
  taskType: type,
  domain: name === type ? undefined : name.slice(0, -type.length - 1),
  status,
})

export const queueTasks = (queue: Queue, status: TaskStatus): string => tasksWhere(conditions(queue, status))

export function QueueState({ queue: { paused, ready, leased, permits, servers } }: { queue: Served }) {
  if (paused)
    return (
      <Badge tone="warn" icon="paused">
        Paused
      </Badge>
    )
  if (ready && !permits) return <Badge tone="warn">Limit reached</Badge>
  if (ready && !leased && !servers.length) return <Badge tone="bad">No worker</Badge>
  return ready || leased ? (
    <Badge tone="active">Active</Badge>
  ) : (
    <Badge tone="quiet" icon="done">
      Idle
    </Badge>
  )
}

export function Oldest({ queue }: { queue: Queue }) {
  return queue.oldest ? (
    <a href={href(['queues', queue.name])}>{duration(Date.now() - millis(queue.oldest))}</a>
  ) : (
    <>–</>
  )
}
