/** The editor's unregistered changes, by their original text. They are kept while the user visits other pages. */
export const drafts = new Map<string, string>()

export const hasDrafts = (): boolean => drafts.size > 0

addEventListener('beforeunload', (event) => hasDrafts() && event.preventDefault())
