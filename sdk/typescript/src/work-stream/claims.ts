/** More than twice the leases of a worker, which has at most 1,000 dispatched tasks and 1,000 local steps. */
const cellCount = 8192
/** A cell holds a state, and a tag that distinguishes the handles which use the cell one after another. */
const tagCount = 2 ** 28
const stateCount = 4
const free = 0

/** No code of the task has run. */
const unstarted = 1
/** The main thread may be running the task's code, so the lease must stay. */
const running = 2
/** The task waits for the cluster, and has run only code that another worker can replay. */
const resting = 3

/**
 * Decides in shared memory whether the main thread runs a task, or the work stream thread returns it. Each change is
 * one atomic operation, so a returned task can never start, even if the main thread has not heard of the return yet.
 */
export class Claims {
  private readonly cells: Int32Array

  constructor(readonly memory = new SharedArrayBuffer(cellCount * Int32Array.BYTES_PER_ELEMENT)) {
    this.cells = new Int32Array(memory)
  }

  /** Registers a new lease under the first handle above `last` that has a free cell. For the work stream thread. */
  offer(last: number): number {
    let handle = last + 1
    while (Atomics.compareExchange(this.cells, handle % cellCount, free, valueOf(handle, unstarted)) !== free) handle++
    return handle
  }

  /** Reports whether the main thread may run the task's code. */
  claim(handle: number): boolean {
    return this.move(handle, resting, running) || this.move(handle, unstarted, running)
  }

  /** Lets the work stream thread return the task if the event loop blocks. The main thread must claim it again. */
  rest(handle: number): void {
    if (!this.move(handle, running, resting)) this.move(handle, unstarted, resting)
  }

  /** Takes an unstarted task from the main thread, and reports whether that has succeeded. */
  takeUnstarted(handle: number): boolean {
    return this.move(handle, unstarted, free)
  }

  /** Takes a resting task from the main thread, and reports whether that has succeeded. */
  takeResting(handle: number): boolean {
    return this.move(handle, resting, free)
  }

  isUnstarted(handle: number): boolean {
    return Atomics.load(this.cells, handle % cellCount) === valueOf(handle, unstarted)
  }

  isRunning(handle: number): boolean {
    return Atomics.load(this.cells, handle % cellCount) === valueOf(handle, running)
  }

  /** Frees the cell of a lease that the main thread has released. */
  remove(handle: number): void {
    if (!this.move(handle, running, free) && !this.takeResting(handle)) this.takeUnstarted(handle)
  }

  private move(handle: number, from: number, to: number): boolean {
    const expected = valueOf(handle, from)
    const next = to === free ? free : valueOf(handle, to)
    return Atomics.compareExchange(this.cells, handle % cellCount, expected, next) === expected
  }
}

function valueOf(handle: number, state: number): number {
  return (handle % tagCount) * stateCount + state
}
