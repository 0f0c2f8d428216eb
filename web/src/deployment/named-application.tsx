// A named application has no pinned builds, so the page shows its workers and the owners of its names.
import { href } from '../address'
import type { DeclaredName, NamedApplication } from '../api/types'
import { plural, shellWord } from '../format'
import { namespace, prefix } from '../namespace/selection'
import { Badge, Notice } from '../ui/status'
import { Table } from '../ui/table'
import { command } from '../ui/text'
import { CommandLine } from './command-line'

/** Shows all names if `complete` is set, and otherwise only those that the application does not own or serve. */
export function NamedApplicationDetails({ of, complete }: { of: NamedApplication; complete: boolean }) {
  const { name = '', workers = [], names = [] } = of
  const hasOtherOwner = ({ owner, shared }: DeclaredName) => (owner ? owner !== name : !shared)
  const isUnserved = ({ served }: DeclaredName) => !served && workers.length > 0
  const needsAttention = (n: DeclaredName) => hasOtherOwner(n) || isUnserved(n)
  const functions = names.filter(({ kind }) => kind === 'function').length
  const declared = `${plural(functions, 'function')} and ${plural(names.length - functions, 'step')}`
  return (
    <div class="builds">
      <div class="stack">
        <p>
          This application is not pinned, and is deployed by a rolling restart. It has{' '}
          <a href={href(['queues'], { view: 'workers', filter: name })} title={workers.join(', ')}>
            {plural(workers.length, 'worker')}
          </a>
          , and declares {complete ? declared : <a href={href(['deployments', name])}>{declared}</a>}.
        </p>
        {!workers.length && (
          <Notice tone="warn">
            <strong>{name} has no worker, so its work waits.</strong>
            <p>Start its program with this environment:</p>
            <CommandLine text={`export ${prefix && `PAWL_NAMESPACE=${namespace} `}PAWL_BUILD=${shellWord(name)}`} />
          </Notice>
        )}
        {names.some(isUnserved) && (
          <Notice tone="warn">
            <strong>Some functions or steps have no worker.</strong>
            <p>If you have removed one from the code, release it:</p>
            <CommandLine text={command('build promote', [name], { release: 'NAME' })} />
          </Notice>
        )}
        {names.some(hasOtherOwner) && (
          <Notice tone="quiet">
            Some names have another owner, which receives their work from clients and other programs. The executions of{' '}
            {name} still run its own code. <a href="/docs/services#naming-an-application">Read about owners</a>
          </Notice>
        )}
      </div>
      <Table
        rows={[...names.filter(needsAttention), ...(complete ? names.filter((n) => !needsAttention(n)) : [])]}
        id={(n) => `${n.kind} ${n.name}`}
        columns={[
          ['Name', (n) => <span class="mono">{n.name}</span>],
          ['Kind', (n) => (n.kind === 'function' ? 'Function' : n.shared ? 'Shared step' : 'Step')],
          ['Owner', (n) => <Owner of={n} application={name} />],
          ['Workers', (n) => (n.served ? 'Connected' : <Badge tone="warn">No worker</Badge>)],
        ]}
      />
    </div>
  )
}

function Owner({ of: { owner, shared }, application }: { of: DeclaredName; application: string }) {
  if (!owner) return <>{shared ? 'All workers that share it' : 'An unnamed program'}</>
  return owner === application ? <>{owner}</> : <a href={href(['deployments', owner])}>{owner}</a>
}
