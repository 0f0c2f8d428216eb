import { call } from '../api/call'
import type { Build, Execution } from '../api/types'
import type { Field } from '../ui/form'

/** Returns the field that selects the target build of a repair. Without an execution, it offers all builds. */
export function buildField({ build, definition, function: isFunction }: Execution = {}, restarts = false): Field {
  // A JSON workflow can have tasks in any application.
  const applies = ({ application, functions }: Build) =>
    build
      ? build.startsWith(`${application}/`)
      : !isFunction || functions?.some((queue) => queue.replace(/\.v\d+$/, '') === definition)
  return {
    label: 'Build',
    labels: { '': restarts ? 'The current build or the canary' : `Keep ${build ?? 'the same build'}` },
    async loadOptions() {
      const { builds = [] } = await call('Build.List')
      return Object.fromEntries(builds.filter(applies).map((b) => [b.name, `${b.name} (${b.status?.toLowerCase()})`]))
    },
  }
}
