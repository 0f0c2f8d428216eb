// Shows the plan of a retry, rerun, restart or upgrade.
import type { BulkResult, PlannedCallOutcome, RepairGroup, RepairGroupAction, RepairPlan } from '../api/types'
import { count } from '../format'
import { withCode } from '../ui/advice'
import { Icon, type IconName } from '../ui/icon'
import type { Tone } from '../ui/status'

const shownRefs = 4

/** The heading, tone and icon of each action, and its risk if it needs confirmation. */
const actions: Partial<Record<RepairGroupAction, [string, Tone, IconName, string?]>> = {
  KEEP: ['Kept, and not run again', 'good', 'done'],
  SAME_KEY: [
    'Run again with the recorded arguments and the same idempotency key',
    'active',
    'loop',
    'Their retries may send the new input with that key.',
  ],
  NEW_KEY: ['Run again with a new idempotency key', 'active', 'loop', 'This may repeat an effect, such as a payment.'],
  AFTER_FAILURE: [
    'Called after the failure; not undone',
    'quiet',
    'done',
    'These calls may be error handlers. Do not confirm if they have undone earlier work, or done the failed work in another way.',
  ],
  REDELIVER: [
    'Messages that are delivered again',
    'active',
    'message',
    'An earlier approval would also apply to the new run.',
  ],
  DISCARD: ['Messages that are discarded', 'quiet', 'message'],
}

const outcomes: Partial<Record<PlannedCallOutcome, string>> = {
  COMPLETED: 'completed',
  FAILED: 'failed',
  UNKNOWN: 'outcome unknown',
  NOT_STARTED: 'not started',
}

/** Returns the part of a repair's warning that its plan does not cover. */
export const otherWarning = ({ warning = '', plan }: BulkResult): string =>
  warning.replace(plan?.summary ?? '', '').replace(/^[.; ]+|[; ]+$/g, '')

/** Adds up the equal groups of several plans. */
function merge(plans: RepairPlan[]): RepairGroup[] {
  if (plans.length === 1) return plans[0].groups ?? []
  const sums = new Map<string, RepairGroup>()
  for (const group of plans.flatMap((plan) => plan.groups ?? [])) {
    const key = JSON.stringify([group.action, group.definition, group.name, group.needsConfirmation, group.strict])
    sums.set(key, { ...group, calls: [], count: (sums.get(key)?.count ?? 0) + (group.count ?? 0) })
  }
  return [...sums.values()]
}

/** Lists some calls with their outcomes, unknown outcomes first. It omits kept calls that have completed. */
function refsOf({ action, name, calls = [], count: total = 0 }: RepairGroup): string {
  const refs = calls
    .filter(({ ref, outcome = 'COMPLETED' }) => ref && (action !== 'KEEP' || outcome !== 'COMPLETED'))
    .sort((a, b) => Number(b.outcome === 'UNKNOWN') - Number(a.outcome === 'UNKNOWN'))
    .slice(0, shownRefs)
    .map(({ ref, outcome }) =>
      `${total === 1 && ref === name ? '' : ref} ${outcome ? `(${outcomes[outcome]})` : ''}`.trim(),
    )
  return refs.join(', ') + (refs.length && total > refs.length ? ` and ${count(total - refs.length)} more` : '')
}

/** Shows one plan, or the sum of several. The groups that need confirmation come last, next to the checkbox. */
export function Plan({ of }: { of: RepairPlan[] }) {
  const groups = merge(of)
  const incomplete = of.some((plan) => plan.incomplete)
  const notes = [...new Set(of.flatMap((plan) => plan.notes ?? []))]
  const warnings = new Set(of.flatMap((plan) => plan.warnings ?? []))
  if (!groups.length && !notes.length && !incomplete) return null
  const severalDefinitions = groups.some(({ definition }) => definition !== groups[0].definition)
  const sections = (risky: boolean) =>
    Object.entries(actions).map(([action, [heading, tone, icon, risk]]) => {
      const listed = groups.filter((group) => group.action === action && !!group.needsConfirmation === risky)
      if (!listed.length) return null
      return (
        <section class={risky ? 'warn' : tone}>
          <Icon name={risky ? 'warning' : icon} />
          <div>
            <strong>{heading}</strong>
            {risky && risk && <p>{risk}</p>}
            {!risky && action === 'NEW_KEY' && <p>These calls have left no effect.</p>}
            <ul>
              {listed.map((group) => (
                <li>
                  {count(group.count)} × <span class="mono">{group.name}</span>
                  {severalDefinitions && ` in ${group.definition}`}
                  {group.strict && ' (strict)'} <small>{refsOf(group)}</small>
                </li>
              ))}
            </ul>
          </div>
        </section>
      )
    })
  return (
    <div class="plan" role="group" aria-label="Repair plan">
      {sections(false)}
      {sections(true)}
      {notes.map((note) => (
        <section class={warnings.has(note) ? 'warn' : undefined}>
          <p>
            {warnings.has(note) ? 'Warning' : 'Note'}: {withCode(note)}.
          </p>
        </section>
      ))}
      {incomplete && <section class="warn">The repair affects more calls than this plan lists.</section>}
    </div>
  )
}
