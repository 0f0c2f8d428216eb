/** Computes growing delays with jitter, so that clients that lost the same node do not return together. */
export class Backoff {
  private tries = 0

  constructor(
    private readonly first = 20,
    private readonly most = 2000,
  ) {}

  /** Returns the next delay in milliseconds. */
  next(atLeast = 0): number {
    const delay = Math.min(this.first * 2 ** Math.min(this.tries++, 16), this.most)
    return Math.max((delay * (1 + Math.random())) / 2, atLeast * (1 + Math.random() / 4))
  }

  reset(): void {
    this.tries = 0
  }
}

/** Waits for a time. It rejects with the signal's reason if the signal is aborted first. */
export function pause(millis: number, signal?: AbortSignal): Promise<void> {
  return new Promise((resolve, reject) => {
    signal?.throwIfAborted()
    const abort = () => {
      clearTimeout(timer)
      reject(signal?.reason)
    }
    const timer = setTimeout(() => {
      signal?.removeEventListener('abort', abort)
      resolve()
    }, millis)
    signal?.addEventListener('abort', abort, { once: true })
  })
}
