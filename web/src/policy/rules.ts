// Describes the rules of a policy in sentences. The fallbacks are the server's defaults.
import { count, duration, plural } from '../format'
import { asObject, asText, type Fields, fieldsOf } from '../json'

/** The number of overrides that are described. The document has the others. */
const overridesShown = 5

const seconds = (value: unknown): string => duration(1000 * Number(value))

const present = (value: unknown): boolean => value !== undefined && value !== null

const rateOf = ({ limit, seconds: window, cost }: Fields): string =>
  `${cost ? plural(Number(limit), 'unit') : count(Number(limit))} per ${seconds(window)}`

const onLimit: Partial<Record<string, string>> = {
  QUEUE: 'A start that cannot begin waits for its turn.',
  KEEP_NEWEST: 'Only the newest start waits. It supersedes the execution that waited before it.',
  REJECT: 'A start that cannot begin is rejected.',
  CANCEL_RUNNING: 'A new start cancels the oldest running execution, and begins when that has ended.',
}

/** Returns a description for each rule that a policy has, by the rule's name. */
export function describeRules(source: string): Record<string, string> {
  const { workflows, key, concurrency, rate, fair, overrides, circuitBreaker, retryAfter, debounce, ...rest } =
    fieldsOf(source)
  const unit = workflows ? 'execution' : 'task'
  const scope = key ? ' for each key' : ''
  const rules: Record<string, string> = {}
  if (present(debounce)) rules.Debounce = describeDebounce(asObject(debounce))
  if (present(concurrency))
    rules.Concurrency = Number(concurrency)
      ? `At most ${plural(Number(concurrency), unit)} can run at a time${scope}.`
      : `No ${unit} can start${overrides ? ', unless its key has an override' : ''}.`
  if (present(rate)) {
    const { limit, seconds: window, cost, reserve } = asObject(rate)
    const allowance = cost
      ? `The budget is ${plural(Number(limit), 'unit')}`
      : `At most ${plural(Number(limit), unit)} can start`
    rules.Rate = `${allowance} in any ${seconds(window)}${scope}.`
    if (cost)
      rules.Cost = `A task reserves ${plural(Number(reserve ?? 1), 'unit')} when it starts, and is charged ${asText(cost)} when it completes.`
  }
  if (workflows) rules['At a limit'] = onLimit[asText(rest.onLimit) || 'QUEUE'] ?? ''
  if (asText(fair) === 'true')
    rules.Fairness = 'Keys take turns in proportion to their weights. The default weight is 1.'
  if (present(circuitBreaker)) Object.assign(rules, describeBreaker(asObject(circuitBreaker), !!key))
  if (present(retryAfter))
    rules['Retry-After'] =
      `A failure with Retry-After pauses ${key ? 'its key' : 'all tasks'} for up to ${seconds(asObject(retryAfter).maxSeconds ?? 3600)}.`
  if (present(overrides)) rules.Overrides = describeOverrides(asObject(overrides), asObject(rate).cost)
  return rules
}

function describeDebounce({ seconds: quiet, maxSeconds = Math.min(10 * Number(quiet), 86_400) }: Fields): string {
  return `An execution begins after ${seconds(quiet)} without a newer start, and at most ${seconds(maxSeconds)} after the first start of a burst. A newer start supersedes it.`
}

function describeBreaker(breaker: Fields, keyed: boolean): Record<string, string> {
  const failures = Number(breaker.failures ?? 10)
  const open = Number(breaker.openSeconds ?? 30)
  const maxOpen = Number(breaker.maxOpenSeconds ?? Math.max(300, open))
  const probes = Number(breaker.probes ?? 1)
  return {
    'Circuit breaker': `Opens${keyed ? ' for a key' : ''} when ${failures} of the last ${Number(breaker.of ?? Math.max(20, failures))} attempts have failed.`,
    'While open': breaker.whileOpen === 'FAIL' ? 'Tasks fail immediately.' : 'Tasks wait without using their retries.',
    Probes:
      `After ${seconds(open)}, one task runs as a probe. The breaker closes after ${plural(probes, 'successful probe')}.` +
      (maxOpen > open ? ` A failed probe doubles the open time, up to ${seconds(maxOpen)}.` : ''),
  }
}

function describeOverrides(overrides: Fields, inheritedCost: unknown): string {
  const all = Object.entries(overrides)
  const described = all.slice(0, overridesShown).map(([key, value]) => {
    const { concurrency, rate, weight } = asObject(value)
    const settings = [
      present(concurrency) && `concurrency ${count(Number(concurrency))}`,
      present(rate) && rateOf({ cost: inheritedCost, ...asObject(rate) }),
      present(weight) && `weight ${count(Number(weight))}`,
    ]
    return `${key || '(empty key)'}: ${settings.filter(Boolean).join(', ')}`
  })
  if (all.length > overridesShown) described.push(`and ${count(all.length - overridesShown)} more`)
  return described.join('; ')
}
