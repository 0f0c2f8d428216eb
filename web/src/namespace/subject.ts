// An account is account:NAME in its own namespace, and account:NAMESPACE/NAME elsewhere. The audit log and the session
// use full subjects, which are those of the default namespace.
import { namespace } from './selection'

/** Converts a full subject to its form in the page's namespace. */
export const localSubject = (subject = ''): string =>
  namespace === 'default'
    ? subject
    : subject.replace(/^account:(?!.*\/)/, 'account:default/').replace(`account:${namespace}/`, 'account:')
