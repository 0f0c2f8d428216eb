// Finds the button that has the effect of a command in the advice of a banner.
import type { Advice, Remedy } from '../api/types'
import { decisions } from './resolve'

/**
 * Returns the name of a button of the banner, or of the page of the execution pageId. It returns undefined for
 * a command that acts on another execution or call, because no visible button has its effect.
 */
export function buttonFor(advice: Advice, remedy: Remedy, pageId?: string): string | undefined {
  const { operation, target, arguments: flags = [] } = advice
  const flag = (name: string) => flags.find((flag) => flag.name === name)
  if (operation === 'execution cancel' && flag('final') && target === pageId) return 'Final cancel'
  if (target !== remedy.executionId) return
  if (operation === 'execution retry' && remedy.retry) return 'Retry'
  if (operation === 'execution cancel' && flag('force') && target === pageId) return 'Force cancel'
  if (operation !== 'execution resolve' || flag('call')?.value !== remedy.callId) return
  const action = remedy.actions?.find((action) => action in decisions && flag(decisions[action].flag))
  return action && `Resolve › ${decisions[action].label}`
}
