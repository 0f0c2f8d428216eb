// The entry point of the script with the pages of policies and task types, which both have revisions.
export { CarrierPanel } from './carrier'
export { PoliciesPage } from './list'
export { PolicyPage } from './page'
export { TaskTypePage, TaskTypesPage } from './task-types'
