// Offers the operations that apply to a selection of executions. Their dialog is loaded on first use.
import type { Execution, ListExecutionsRequest } from '../api/types'
import type { PlainVerb } from '../execution/verbs'
import { PageScript } from '../scripts'
import { Button } from '../ui/action'
import { openDialog } from '../ui/dialog'

export type BulkVerb = PlainVerb | 'Cancel'

/** The selected executions, or the filter of a list. */
export type Targets = Execution[] | ListExecutionsRequest

const verbs: BulkVerb[] = ['Pause', 'Resume', 'Retry', 'Restart', 'Cancel', 'Terminate', 'Delete']

interface BulkButtonsProps {
  targets: Targets
  /** The targets that the page has loaded. */
  loaded: Execution[]
  /** There are more targets, which may have any status. */
  partial: boolean
  onDone: () => void
}

export function BulkButtons({ targets, loaded, partial, onDone }: BulkButtonsProps) {
  const applies = (verb: BulkVerb) =>
    loaded.some(({ forwardOnly, ended }) =>
      forwardOnly ? verb !== 'Restart' && (partial || (verb === 'Delete') === !!ended) : verb !== 'Cancel',
    )
  const open = (verb: BulkVerb) =>
    openDialog(
      `${verb} executions`,
      <PageScript>{(s) => <s.Bulk verb={verb} targets={targets} onDone={onDone} />}</PageScript>,
    )
  return (
    <>
      {verbs.filter(applies).map((verb) => (
        <Button key={verb} operation={`Execution.${verb}`} onClick={() => open(verb)}>
          {verb}
        </Button>
      ))}
    </>
  )
}
