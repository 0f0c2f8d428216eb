// Retry continues the stalled work of an open forward-only execution. It needs no plan, because all keys stay.
import { call } from '../api/call'
import type { Remedy, WaitReason } from '../api/types'
import { shortId } from '../format'
import { taskHref } from '../search/links'
import { type Action, reasonField } from '../ui/action'
import { Notice } from '../ui/status'
import { command } from '../ui/text'

export const retryEffect = 'Waiting steps and stalled code run again now, with the same idempotency keys.'

export function retryStalled({ executionId, definition }: Remedy): Action {
  return {
    label: 'Retry',
    subject: `${definition} ${shortId(executionId)}`,
    operation: 'Execution.Retry',
    says: retryEffect,
    fields: { reason: reasonField },
    command: ({ reason }) => command('execution retry', [executionId], { reason }),
    async run({ reason }, requestId) {
      const { skipped } = await call('Execution.Retry', { executionId, reason, requestId })
      return skipped && { view: <SkippedCalls of={skipped} /> }
    },
  }
}

function SkippedCalls({ of }: { of: WaitReason[] }) {
  return (
    <div class="stack">
      <Notice tone="warn">
        Retry skipped these calls. Resolve each one:
        <ul>
          {of.map(({ taskId, ref, remedy }) => (
            <li>
              <a href={taskHref(taskId)}>{ref}</a> in {remedy?.definition} {shortId(remedy?.executionId)}
            </li>
          ))}
        </ul>
      </Notice>
    </div>
  )
}
