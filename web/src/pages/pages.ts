// The script with the pages of entities, functions, schedules, events, human tasks, integrations and secrets.
export { EntitiesPage } from '../entity/list'
export { FunctionOverview } from '../function/overview'
export { EventsPage, HandlerPage } from './events'
export { InboxPage } from './inbox'
export { IntegrationsPage } from './integrations'
export { SchedulePage, SchedulesPage } from './schedules'
export { SecretsPage } from './secrets'
