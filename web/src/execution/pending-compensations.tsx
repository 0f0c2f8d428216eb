// The part of the cancel dialog that names the compensations which will run.
import { useLive } from '../api/live'
import { count, shortId } from '../format'
import { Loaded } from '../ui/page'
import { Notice } from '../ui/status'
import { readUndoPlan, type Undo } from './undo-plan'

/** The execution continues while the dialog is open, so the list can grow. */
const intervalMs = 3000
const shownRefs = 3

export function PendingCompensations({ id }: { id: string }) {
  return (
    <Loaded live={useLive(() => readUndoPlan(id), id, intervalMs)}>
      {({ undos, incomplete }) => (
        <Notice tone={undos.length || incomplete ? 'warn' : 'quiet'} icon="undo">
          {undos.length > 0 && (
            <>
              <strong>These compensations will run:</strong>
              <ul aria-label="Compensations">
                {undos.map((undo) => (
                  <UndoItem of={undo} inChild={undo.execution.id !== id} />
                ))}
              </ul>
            </>
          )}
          {incomplete ? (
            <p>
              {undos.length ? 'Other compensations may run too.' : 'Compensations may run.'} The console cannot list
              those of earlier rounds, dynamic forks and very large executions.
            </p>
          ) : (
            !undos.length && 'No compensation will run, because the work so far has none.'
          )}
        </Notice>
      )}
    </Loaded>
  )
}

function UndoItem({ of: { execution, name, refs, conditional }, inChild }: { of: Undo; inChild: boolean }) {
  return (
    <li>
      <code>{name}</code>
      {refs.length > 0 && ` undoes ${refs.slice(0, shownRefs).join(', ')}`}
      {refs.length > shownRefs && ` and ${count(refs.length - shownRefs)} more`}
      {inChild && ` in the child ${execution.definition} ${shortId(execution.id)}`}
      {conditional && ', if that call still completes'}
    </li>
  )
}
