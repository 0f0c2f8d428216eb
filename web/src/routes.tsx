// Which page an address stands for. web.go lists the same sections.
import type { ComponentChildren } from 'preact'
import { AccessLoader } from './access/loader'
import { href } from './address'
import { denial, type Operation } from './api/access'
import { session } from './api/session'
import { ExecutionPage } from './execution/page'
import { HomePage } from './pages/home'
import { PageScript, PolicyScript } from './scripts'
import { ExecutionsPage } from './search/executions'
import type { IconName } from './ui/icon'

interface MenuEntry {
  name: string
  icon: IconName
  /** Leads there after g. */
  key: string
  /** The entry links to the first. */
  sections: string[]
  /** The entry is shown only if the cluster has a key and the user may do this operation. */
  requires?: Operation
}

export const menu: MenuEntry[] = [
  { name: 'Home', icon: 'home', key: 'h', sections: [''] },
  { name: 'Executions', icon: 'bars', key: 'e', sections: ['executions', 'tasks'] },
  { name: 'Entities', icon: 'box', key: 'n', sections: ['entities'] },
  { name: 'Definitions', icon: 'graph', key: 'd', sections: ['definitions', 'task-types', 'schemas', 'editor'] },
  { name: 'Deployments', icon: 'upload', key: 'b', sections: ['deployments'] },
  { name: 'Queues', icon: 'layers', key: 'q', sections: ['queues'] },
  { name: 'Policies', icon: 'sliders', key: 'p', sections: ['policies'] },
  { name: 'Human tasks', icon: 'person', key: 't', sections: ['inbox'] },
  { name: 'Schedules', icon: 'clock', key: 's', sections: ['schedules'] },
  { name: 'Events', icon: 'bolt', key: 'v', sections: ['events'] },
  { name: 'Integrations', icon: 'plug', key: 'i', sections: ['integrations'] },
  { name: 'Secrets', icon: 'lock', key: 'x', sections: ['secrets'] },
  { name: 'Cluster', icon: 'servers', key: 'c', sections: ['cluster'] },
  { name: 'Access', icon: 'shield', key: 'a', sections: ['access'], requires: 'Access.ListAccounts' },
  { name: 'Audit log', icon: 'records', key: 'l', sections: ['audit'], requires: 'Audit.List' },
]

export const visibleMenu = (): MenuEntry[] =>
  menu.filter(({ requires }) => !requires || (session.value.options?.keyRequired && !denial(requires)))

export function pageAt(path: string[]): ComponentChildren {
  const [section, name] = path
  switch (section) {
    case 'executions':
      return name ? <ExecutionPage id={name} /> : <ExecutionsPage />
    case 'tasks':
      return <PageScript>{(s) => <s.TasksPage />}</PageScript>
    case 'entities':
      return <PageScript>{(s) => <s.EntitiesPage name={name} />}</PageScript>
    case 'definitions':
      return <PageScript>{(s) => (name ? <s.DefinitionPage name={name} /> : <s.DefinitionsPage />)}</PageScript>
    case 'task-types':
      return <PolicyScript>{(s) => (name ? <s.TaskTypePage name={name} /> : <s.TaskTypesPage />)}</PolicyScript>
    case 'policies':
      return <PolicyScript>{(s) => (name ? <s.PolicyPage name={name} /> : <s.PoliciesPage />)}</PolicyScript>
    case 'schemas':
      return <PolicyScript>{(s) => (name ? <s.SchemaPage name={name} /> : <s.SchemasPage />)}</PolicyScript>
    case 'editor':
      return <PageScript>{(s) => <s.EditorPage />}</PageScript>
    case 'deployments':
      return <PageScript>{(s) => <s.DeploymentsPage application={name} />}</PageScript>
    case 'queues':
      return <PageScript>{(s) => <s.QueuesPage name={name} />}</PageScript>
    case 'schedules':
      return <PageScript>{(s) => (name ? <s.SchedulePage name={name} /> : <s.SchedulesPage />)}</PageScript>
    case 'events':
      return <PageScript>{(s) => (name ? <s.HandlerPage name={name} /> : <s.EventsPage />)}</PageScript>
    case 'inbox':
      return <PageScript>{(s) => <s.InboxPage />}</PageScript>
    case 'integrations':
      return <PageScript>{(s) => <s.IntegrationsPage />}</PageScript>
    case 'secrets':
      return <PageScript>{(s) => <s.SecretsPage />}</PageScript>
    case 'cluster':
      return <PageScript>{(s) => <s.ClusterPage />}</PageScript>
    case 'access':
    case 'audit':
      return <AccessLoader path={path} />
    case 'login':
      return null // Shell shows the login page instead of the menu
    default:
      return <HomePage />
  }
}

/** Our address for one of Conductor's interface, which its SDKs print. */
export function fromConductor([section, first, second]: string[]): string | undefined {
  switch (section) {
    case 'execution':
      return href(['executions', first], { task: second })
    case 'search':
      return '/tasks'
    case 'workflowDef':
    case 'workflowDefs':
      return href(['definitions', first], { version: second })
    case 'taskDef':
    case 'taskDefs':
      return href(['task-types', first])
    case 'taskQueue':
      return href(['queues', first])
    case 'eventHandlerDef':
      return href(['events', first])
    case 'scheduler':
      return href(['schedules', second])
  }
}
