/** Matches a name against the pattern of a binding, as access.Match does on the server. */
export function matches(pattern: string, name: string): boolean {
  if (pattern === '*') return true
  const [patterns, names] = [pattern.split(':'), name.split(':')]
  return patterns.length === names.length && patterns.every((part, i) => matchesPart(part, names[i]))
}

function matchesPart(pattern: string, name: string): boolean {
  const [first, ...literals] = pattern.split('*')
  const last = literals.pop()
  if (last === undefined) return pattern === name
  if (!name.startsWith(first)) return false
  let rest = name.slice(first.length)
  for (const literal of literals) {
    const at = rest.indexOf(literal)
    if (at < 0) return false
    rest = rest.slice(at + literal.length)
  }
  return rest.endsWith(last)
}
