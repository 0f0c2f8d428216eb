// The steps of a definition, as far as a picture needs them. The editor draws what is half typed, so
// nothing is taken for granted.
import { asList, asObject, asText, type Fields, fieldsOf } from '../json'

export interface Step {
  ref: string
  name: string
  type: string
  /** The branches of a fork, the cases of a switch, the body of a loop. */
  branches: { label?: string; steps: Step[] }[]
  /** What the definition says of the step itself, without the steps within it. */
  own: Fields
  /** The step stands for all calls of a function that have its name. */
  repeated?: boolean
}

/** The type of a step that only holds the parallel branches of a function. It is not drawn. */
export const parallel = '$parallel'

export const stepsOf = (definition?: string): Step[] => sequence(fieldsOf(definition).tasks)

/** Steps with all that are within them. */
export const flatten = (steps: Step[]): Step[] =>
  steps.flatMap((step) => [step, ...step.branches.flatMap((branch) => flatten(branch.steps))])

function sequence(tasks: unknown): Step[] {
  return asList(tasks).map((task) => {
    const { forkTasks, decisionCases, defaultCase, loopOver, ...own } = asObject(task)
    const type = asText(own.type) || 'SIMPLE'
    let branches: Step['branches'] = []
    if (type === 'FORK_JOIN') branches = asList(forkTasks).map((branch) => ({ steps: sequence(branch) }))
    if (type === 'DO_WHILE') branches = [{ steps: sequence(loopOver) }]
    if (type === 'SWITCH' || type === 'DECISION') {
      const cases: [string, unknown][] = [...Object.entries(asObject(decisionCases)), ['default', defaultCase]]
      branches = cases.map(([label, branch]) => ({ label, steps: sequence(branch) }))
    }
    return { ref: asText(own.taskReferenceName), name: asText(own.name), type, branches, own }
  })
}
