// The entry point of the script with the pages of policies, task types and schemas.
export { SchemaPage, SchemasPage } from '../definition/schemas'
export { CarrierPanel } from './carrier'
export { PoliciesPage } from './list'
export { PolicyPage } from './page'
export { TaskTypePage, TaskTypesPage } from './task-types'
