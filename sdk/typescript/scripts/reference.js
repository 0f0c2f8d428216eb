// Prints the public API as JSON, which cmd/sdkref turns into the pages in docs/sdk.
import { readFileSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import { Application, OptionDefaults, ReflectionKind, TypeScript } from 'typedoc'

const width = 100 // Longer signatures get one line for each parameter.

process.chdir(fileURLToPath(new URL('..', import.meta.url)))
const manifest = JSON.parse(readFileSync('package.json', 'utf8'))
const names = Object.values(manifest.exports).flatMap((target) => target.import?.match(/\w+(?=\.js$)/) ?? [])
const app = await Application.bootstrap({
  entryPoints: names.map((name) => `src/${name}.ts`),
  readme: 'none',
  logLevel: 'Warn',
  disableSources: true,
  excludeInternal: true,
  excludeExternals: true,
  sort: ['source-order'],
  skipErrorChecking: true, // The build checks the types.
  blockTags: [...OptionDefaults.blockTags, '@generated'],
  excludeTags: [...OptionDefaults.excludeTags, '@generated'],
  validation: { notExported: false }, // Signatures use private utility types.
})
const project = await app.convert()
if (project) app.validate(project)
if (!project || app.logger.hasErrors() || app.logger.hasWarnings()) process.exit(1)
// A module without exports is imported only for its side effect, which the manual describes.
const documented = names.filter((name) => project.getChildByName(name).children)
console.log(JSON.stringify(documented.map(describeModule)))

function describeModule(name) {
  const isMain = name === 'index'
  const module = project.getChildByName(name)
  const entries = module.children.map(describe)
  // Only this private type documents the options input and output of step and fn.
  if (isMain) entries.push(describeUnexported('src/declarations.ts', 'Schemas'))
  return {
    language: 'TypeScript',
    name: isMain ? manifest.name : `${manifest.name}/${name}`,
    page: isMain ? 'typescript.md' : `typescript-${name}.md`,
    doc: markdown(module),
    entries,
  }
}

function describeUnexported(path, name) {
  const file = TypeScript.createSourceFile(path, readFileSync(path, 'utf8'), TypeScript.ScriptTarget.Latest)
  const code = file.statements.find((statement) => statement.name?.text === name).getText(file)
  return { name, declarations: [{ code, doc: 'The module does not export this name.' }] }
}

function describe(item) {
  const { name } = item
  if (item.kindOf(ReflectionKind.FunctionOrMethod)) {
    const prefix = item.kindOf(ReflectionKind.Function) ? 'function ' : item.flags.isStatic ? 'static ' : ''
    return { name, callable: true, declarations: [{ doc: markdown(item) }, ...overloads(prefix + name, item)] }
  }
  const children = item.children ?? item.type?.declaration?.children ?? []
  const ofKind = (kind) => children.filter((child) => child.kindOf(kind) && !child.name.startsWith('['))
  const properties = ofKind(ReflectionKind.Property | ReflectionKind.Accessor)
  return {
    name,
    callable: item.kindOf(ReflectionKind.Variable) && Boolean(item.type.reflection?.signatures),
    declarations: [
      { code: header(item), doc: markdown(item) },
      ...ofKind(ReflectionKind.Constructor).flatMap((constructor) => overloads(`new ${name}`, constructor)),
      ...overloads('', item),
      { doc: bullets('Properties', properties.map(property)) },
    ],
    members: ofKind(ReflectionKind.Method).map(describe),
  }
}

function header(item) {
  const name = item.name + typeParameters(item)
  if (item.kindOf(ReflectionKind.Variable)) return `const ${name}: ${item.type}`
  if (item.kindOf(ReflectionKind.TypeAlias))
    return `type ${name} = ${item.type ?? `{ ${item.children.map(typed).join('; ')} }`}`
  const bases = item.extendedTypes ? ` extends ${item.extendedTypes.join(', ')}` : ''
  return `${item.kindOf(ReflectionKind.Class) ? 'class' : 'interface'} ${name}${bases}`
}

function typeParameters(item) {
  const parts = item.typeParameters?.map(
    (p) => p.name + (p.type ? ` extends ${p.type}` : '') + (p.default ? ` = ${p.default}` : ''),
  )
  return parts?.length ? `<${parts.join(', ')}>` : ''
}

function overloads(name, item) {
  const all = (item.signatures ?? []).map((signature) => {
    const parts = (signature.parameters ?? []).map(typed)
    const code = (parameters) => `${name}${typeParameters(signature)}(${parameters}): ${signature.type}`
    const line = code(parts.join(', '))
    const fits = line.length <= width || parts.length === 0
    return { code: fits ? line : code(`\n  ${parts.join(',\n  ')},\n`), doc: markdown(signature) }
  })
  // TypeDoc repeats the constructors that a class inherits from Error.
  return [...new Map(all.map((overload) => [overload.code, overload])).values()]
}

function typed(item) {
  const optional = item.flags.isOptional || (item.kindOf(ReflectionKind.Parameter) && item.defaultValue)
  const name = item.name === '__namedParameters' ? 'options' : item.name
  return `${item.flags.isRest ? '...' : ''}${name}${optional ? '?' : ''}: ${item.type}`
}

function property(member) {
  const item = member.getSignature ?? member
  const doc = markdown(item) || markdown(item.type?.declaration?.signatures?.[0] ?? {})
  const code = typed(item)
  return (code.includes('`') ? `\`\` ${code} \`\`` : `\`${code}\``) + (doc && `: ${doc}`)
}

/** Returns the documented members of the anonymous object types in a type. */
function inlineOptions(type) {
  return type?.types?.flatMap(inlineOptions) ?? type?.declaration?.children?.filter((child) => child.comment) ?? []
}

function markdown({ comment, parameters = [] }) {
  const tags = (name) => comment?.getTags(name).map((tag) => text(tag.content)) ?? []
  const documented = parameters.flatMap((p) => [
    ...(p.comment ? [`\`${p.name}\`: ${text(p.comment.summary)}`] : []),
    ...inlineOptions(p.type).map(property),
  ])
  return [
    text(comment?.summary ?? []),
    ...tags('@deprecated').map((reason) => `**Deprecated:** ${reason}`),
    ...tags('@remarks'),
    bullets('Parameters', documented),
    ...tags('@returns').map((result) => `**Returns:** ${result}`),
    bullets('Throws', tags('@throws')),
    ...tags('@example'),
  ]
    .filter(Boolean)
    .join('\n\n')
}

function text(parts) {
  return parts.map((part) => (part.kind === 'inline-tag' ? `\`${part.text}\`` : part.text)).join('')
}

function bullets(title, items) {
  return items.length
    ? `**${title}**\n\n${items.map((item) => `- ${item.replace(/\n(?=.)/g, '\n  ')}`).join('\n')}`
    : ''
}
