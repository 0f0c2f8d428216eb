// The script with the pages of definitions, tasks, entities, functions, deployments, schedules, events, human tasks,
// integrations and secrets, and with the conversation and the stream of an execution.
export { Conversation } from '../agent/conversation'
export { EditorPage } from '../definition/editor'
export { DefinitionPage } from '../definition/page'
export { DeploymentsPage } from '../deployment/page'
export { EntitiesPage } from '../entity/list'
export { Stream } from '../execution/stream'
export { TasksPage } from '../search/tasks'
export { EventsPage, HandlerPage } from './events'
export { InboxPage } from './inbox'
export { IntegrationsPage } from './integrations'
export { SchedulePage, SchedulesPage } from './schedules'
export { SecretsPage } from './secrets'
