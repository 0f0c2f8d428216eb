/** The shortest lease. A shorter pause cannot let the lease of a new task expire. */
const pauseMillis = 1000
const checkMillis = 250

/** Detects that the process was frozen, for example by SIGSTOP. A task that arrived meanwhile may have lost its lease. */
export class PauseDetector {
  private checked = performance.now()
  private resumed = -Infinity
  private readonly timer = setInterval(() => this.recentlyPaused(), checkMillis).unref()

  /** Reports whether a pause has ended so recently that older messages may still be queued. */
  recentlyPaused(): boolean {
    const now = performance.now()
    if (now - this.checked >= pauseMillis) this.resumed = now
    this.checked = now
    return now - this.resumed < pauseMillis
  }

  close(): void {
    clearInterval(this.timer)
  }
}
