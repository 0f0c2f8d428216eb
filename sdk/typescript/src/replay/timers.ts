import { createHook } from 'node:async_hooks'
import { currentBranch } from './branch.js'

/** Node sets _destroyed when a timer has fired or was cleared. */
type Timer = NodeJS.Timeout & { _destroyed?: boolean }

const hook = createHook({
  init(_id, type, _trigger, resource) {
    if (type === 'Timeout') currentBranch()?.machine.timers.add(resource as Timer)
  },
})

/**
 * Detects setTimeout and setInterval beside an open call. Such a timer is lost when the function is suspended,
 * and its order among the results differs in a replay.
 */
export class NativeTimers {
  /** The source location of each timer that may be pending. */
  private readonly started = new Map<Timer, string>()

  constructor() {
    hook.enable()
  }

  /** Adds a timer that is being created. Timers of libraries are ignored, because loggers use them to flush. */
  add(timer: Timer): void {
    const frames = String(new Error().stack).split('\n')
    const isNode = (frame: string) => /[ (]node:|\(<anonymous>\)/.test(frame)
    const caller = frames.slice(frames.findIndex(isNode)).find((frame) => !isNode(frame))
    if (caller && !caller.includes('node_modules')) this.started.set(timer, caller.trim())
  }

  /** Returns the reason for a stall if a timer is pending. The machine calls it while the code waits for a call. */
  misuse(): string | undefined {
    for (const [timer, location] of this.started) {
      this.started.delete(timer)
      if (timer._destroyed !== false || !timer.hasRef()) continue
      return (
        `the function has called setTimeout or setInterval ${location}, and a replay cannot repeat that timer; ` +
        'use pawl.sleep, or call unref() on the timer if the function does not depend on it'
      )
    }
    return undefined
  }
}
