// The script with the pages of definitions, tasks, entities, functions, deployments, schedules, events, human tasks,
// integrations and secrets, and with the graph, the conversation and the stream of an execution. It also has the
// bulk dialog and the banners of forward-only executions.
export { Conversation } from '../agent/conversation'
export { EditorPage } from '../definition/editor'
export { DefinitionsPage } from '../definition/list'
export { DefinitionPage } from '../definition/page'
export { DeploymentsPage } from '../deployment/page'
export { EntitiesPage } from '../entity/list'
export { Progress } from '../execution/progress'
export { Stream } from '../execution/stream'
export { Remedies } from '../forward/remedies'
export { Bulk } from '../search/bulk'
export { TasksPage } from '../search/tasks'
export { EventsPage, HandlerPage } from './events'
export { InboxPage } from './inbox'
export { IntegrationsPage } from './integrations'
export { SchedulePage, SchedulesPage } from './schedules'
export { SecretsPage } from './secrets'
