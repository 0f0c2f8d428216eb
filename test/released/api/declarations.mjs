// Prints one line for each breaking change between the TypeScript declarations of two versions of a package.
// Usage: node declarations.mjs OLD_DIRECTORY NEW_DIRECTORY
//
// A text diff would reject compatible additions. An assignability check would miss a removed option, and would reject
// every class with a private member. This script therefore compares all types that the exports reach, member by member.
import { readFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { resolve } from 'node:path'

/** @type {typeof import('typescript')} */
const ts = createRequire(new URL('../../../sdk/typescript/', import.meta.url))('typescript')
/** @import { Signature, Symbol, Type } from 'typescript' */

// The direction in which a value passes through the API. A parameter reverses it, and an exported type has none.
const [INPUT, NONE, OUTPUT] = [-1, 0, 1]
// A recursive generic type could expand forever.
const MAX_COMPARISONS = 200_000

const [oldEntries, newEntries] = process.argv.slice(2).map(entryPoints)
const program = ts.createProgram([...oldEntries.values(), ...newEntries.values()], {
  strict: true,
  module: ts.ModuleKind.NodeNext,
  lib: ['lib.es2023.d.ts'],
  types: ['node'],
  typeRoots: [resolve(process.argv[3], '../node_modules/@types')],
})
const checker = program.getTypeChecker()

/** @type {Map<string, [Type, Type, number, string]>} Breadth-first order reports each change under its shortest path. */
const queue = new Map()
/** @type {Set<Type>} Types that the SDK creates. They may gain required members, even if programs pass them back. */
const outputs = new Set()
/** @type {[Type, string][]} */
const requiredInputs = []

for (const [entry, file] of oldEntries) {
  if (newEntries.has(entry)) compareExports(exportsOf(file), exportsOf(newEntries.get(entry)), entry)
  else report(entry, 'removed')
}
for (const comparison of queue.values()) compareTypes(...comparison)
for (const [owner, path] of requiredInputs) if (!outputs.has(owner)) report(path, 'now required')

/** @type {(directory: string) => Map<string, string>} */
function entryPoints(directory) {
  const { name, exports } = JSON.parse(readFileSync(resolve(directory, 'package.json'), 'utf8'))
  const modules = Object.entries(exports).filter(([, files]) => files.import)
  if (modules.length === 0) throw new Error(`${directory}/package.json exports no ES module`)
  return new Map(
    modules.map(([key, files]) => [name + key.slice(1), resolve(directory, files.import.replace(/js$/, 'd.ts'))]),
  )
}

/** @type {(file: string) => Map<string, { value?: Type, type?: Type, parameters: Type[] }>} */
function exportsOf(file) {
  const exports = new Map()
  for (const exported of checker.getExportsOfModule(checker.getSymbolAtLocation(program.getSourceFile(file)))) {
    const symbol = exported.flags & ts.SymbolFlags.Alias ? checker.getAliasedSymbol(exported) : exported
    if (checker.isUnknownSymbol(symbol)) throw new Error(`${file}: cannot resolve the export ${exported.name}`)
    const isValue = symbol.flags & ts.SymbolFlags.Value && !exported.declarations.some(ts.isTypeOnlyExportDeclaration)
    const type = symbol.flags & ts.SymbolFlags.Type ? checker.getDeclaredTypeOfSymbol(symbol) : undefined
    const parameters = (type && symbol.declarations[0].typeParameters) ?? []
    exports.set(exported.name, {
      value: isValue ? checker.getTypeOfSymbol(symbol) : undefined,
      type,
      parameters: parameters.map((node) => checker.getTypeAtLocation(node)),
    })
  }
  return exports
}

/** @type {(before: ReturnType<typeof exportsOf>, after: ReturnType<typeof exportsOf>, entry: string) => void} */
function compareExports(before, after, entry) {
  for (const [name, old] of before) {
    const [now, path] = [after.get(name), `${entry} ${name}`]
    if (!now || (old.value && !now.value) || (old.type && !now.type)) {
      report(path, 'removed')
      continue
    }
    if (old.value) enqueue(old.value, now.value, OUTPUT, path)
    if (old.type) enqueue(old.type, now.type, NONE, path)
    compareTypeParameters(old.parameters, now.parameters, path)
  }
}

/** @type {(old: Type, now: Type, direction: number, path: string) => void} */
function enqueue(old, now, direction, path) {
  if (old === now) return
  // Primitive types are shared, so each of their uses needs its own report.
  const isPrimitive = !old.aliasSymbol && !alternatives(old).some(isObject)
  const key = `${old.id} ${now.id} ${direction} ${isPrimitive ? path : ''}`
  if (queue.size > MAX_COMPARISONS) throw new Error(`the type of ${path} expands without limit`)
  if (!queue.has(key)) queue.set(key, [old, now, direction, path])
}

/** @type {(old: Type, now: Type, direction: number, path: string) => void} */
function compareTypes(old, now, direction, path) {
  const [oldGeneric, oldArguments] = instantiation(old)
  const [newGeneric, newArguments] = instantiation(now)
  // buf checks the schemas from which the generated types come.
  if (isGenerated(old) && nameOf(old) === nameOf(now)) return
  if (direction !== OUTPUT && now.flags & (ts.TypeFlags.Any | ts.TypeFlags.Unknown)) return
  if (direction !== INPUT && old.flags & (ts.TypeFlags.Void | ts.TypeFlags.Unknown)) return

  if (oldGeneric && newGeneric && nameOf(old) === nameOf(now) && oldArguments.length <= newArguments.length) {
    enqueue(oldGeneric, newGeneric, direction, path)
    oldArguments.forEach((argument, i) => enqueue(argument, newArguments[i], direction, `${path}<${i}>`))
  } else if (old.isUnion() || now.isUnion()) {
    compareUnions(old, now, direction, path)
  } else if (isObject(old) && isObject(now)) {
    compareObjects(old, now, direction, path)
  } else if (text(old) !== text(now) && !isAssignable(old, now, direction)) {
    report(path, `changed from ${text(old)} to ${text(now)}`)
  }
}

/** @type {(old: Type, now: Type, direction: number, path: string) => void} */
function compareUnions(old, now, direction, path) {
  const { pairs, removed, added } = match(alternatives(old), alternatives(now), [
    (a, b) => text(a) === text(b),
    (a, b) => isObject(a) && isObject(b) && nameOf(a) === nameOf(b),
    (a, b) => isObject(a) && isObject(b),
  ])
  for (const [a, b] of pairs) enqueue(a, b, direction, path)
  for (const type of removed) {
    if ((direction === INPUT || type.isLiteral()) && !checker.isTypeAssignableTo(type, now))
      report(path, `no longer allows ${text(type)}`)
  }
  for (const type of added) {
    // An enumeration, such as a status, may gain values.
    const extendsEnumeration = type.isLiteral() && alternatives(old).some((other) => other.flags === type.flags)
    if (direction === OUTPUT && !extendsEnumeration && !checker.isTypeAssignableTo(type, old))
      report(path, `may now be ${text(type)}`)
  }
}

/** @type {(old: Type, now: Type, direction: number, path: string) => void} */
function compareObjects(old, now, direction, path) {
  if (direction === OUTPUT) outputs.add(old)
  const { pairs, removed, added } = match(members(old), members(now), [(a, b) => memberName(a) === memberName(b)])
  const pathOf = (member) => `${path}.${memberName(member)}`
  const isRequired = (member) => !(member.flags & ts.SymbolFlags.Optional)
  for (const member of removed) {
    // A parameter may stop requiring a method. Without a data member, it would reject existing object literals.
    const isRequiredMethod = isRequired(member) && member.flags & ts.SymbolFlags.Method
    if (direction !== INPUT || !isRequiredMethod) report(pathOf(member), 'removed')
  }
  for (const [a, b] of pairs) {
    if (!isRequired(a)) added.push(b)
    enqueue(checker.getTypeOfSymbol(a), checker.getTypeOfSymbol(b), direction, pathOf(a))
  }
  if (direction === INPUT) for (const member of added.filter(isRequired)) requiredInputs.push([old, pathOf(member)])

  for (const { keyType, type } of checker.getIndexInfosOfType(old)) {
    const index = checker.getIndexInfosOfType(now).find((info) => info.keyType === keyType)
    if (index) enqueue(type, index.type, direction, `${path}[]`)
    else report(`${path}[]`, 'removed')
  }
  for (const kind of [ts.SignatureKind.Call, ts.SignatureKind.Construct]) {
    const overloads = match(checker.getSignaturesOfType(old, kind), checker.getSignaturesOfType(now, kind), [
      (a, b) => checker.signatureToString(a) === checker.signatureToString(b),
      () => true,
    ])
    for (const signature of overloads.removed) report(path + checker.signatureToString(signature), 'removed')
    for (const [a, b] of overloads.pairs) compareSignatures(a, b, direction, path)
  }
}

/** @type {(old: Signature, now: Signature, direction: number, path: string) => void} */
function compareSignatures(old, now, direction, path) {
  if (direction === OUTPUT && now.minArgumentCount > old.minArgumentCount) report(path, 'requires more arguments')
  compareTypeParameters(old.typeParameters ?? [], now.typeParameters ?? [], path)
  old.parameters.forEach((parameter, i) => {
    const [other, where] = [now.parameters[i], `${path}(${parameter.name})`]
    if (other) enqueue(checker.getTypeOfSymbol(parameter), checker.getTypeOfSymbol(other), -direction, where)
    else report(where, 'removed')
  })
  enqueue(old.getReturnType(), now.getReturnType(), direction, `${path}()`)
}

/** @type {(old: readonly Type[], now: readonly Type[], path: string) => void} */
function compareTypeParameters(old, now, path) {
  const required = (list) => list.filter((parameter) => !parameter.getDefault()).length
  const constraint = (parameter) => parameter.getConstraint() ?? checker.getUnknownType()
  if (now.length < old.length || required(now) > required(old))
    report(path, 'has a different number of type parameters')
  else old.forEach((parameter, i) => enqueue(constraint(parameter), constraint(now[i]), INPUT, `${path}<${i}>`))
}

/**
 * Pairs old items with new ones. Each rule applies to the items that the earlier rules left unpaired.
 * @type {<T>(old: readonly T[], now: readonly T[], rules: ((a: T, b: T) => boolean)[]) => { pairs: [T, T][], removed: T[], added: T[] }}
 */
function match(old, now, rules) {
  const [pairs, removed, added] = [[], new Set(old), [...now]]
  for (const rule of rules) {
    for (const item of removed) {
      const i = added.findIndex((other) => rule(item, other))
      if (i < 0) continue
      pairs.push([item, ...added.splice(i, 1)])
      removed.delete(item)
    }
  }
  return { pairs, removed: [...removed], added }
}

/**
 * Splits a type such as Promise<string> into its generic type and its arguments.
 * @type {(type: Type) => [Type, readonly Type[]] | []}
 */
function instantiation(type) {
  if (type.aliasTypeArguments) {
    const generic = checker.getDeclaredTypeOfSymbol(type.aliasSymbol)
    // The members of Omit<T, K> or Partial<T> say more than its arguments.
    const isUtility =
      isObject(type) && program.isSourceFileDefaultLibrary(type.aliasSymbol.declarations[0].getSourceFile())
    if (generic !== type && !isUtility) return [generic, type.aliasTypeArguments]
  }
  const isInstance =
    type.flags & ts.TypeFlags.Object && type.objectFlags & ts.ObjectFlags.Reference && type.target !== type
  return isInstance
    ? [type.target, checker.getTypeArguments(type).slice(0, type.target.typeParameters?.length ?? 0)]
    : []
}

/** @type {(type: Type) => Symbol[]} */
function members(type) {
  const isPrivate = (node) => ts.getCombinedModifierFlags(node) & ts.ModifierFlags.Private
  return checker
    .getPropertiesOfType(type)
    .filter((m) => !/^(#|prototype$)/.test(m.name) && !m.declarations?.some(isPrivate))
}

/**
 * Removes the id that the compiler appends to a symbol key.
 * @type {(member: Symbol) => string}
 */
function memberName(member) {
  return member.name.replace(/^__@(\w+)@\d+$/, '[$1]')
}

/** @type {(old: Type, now: Type, direction: number) => boolean} */
function isAssignable(old, now, direction) {
  return (
    (direction !== OUTPUT && checker.isTypeAssignableTo(old, now)) ||
    (direction !== INPUT && checker.isTypeAssignableTo(now, old))
  )
}

/**
 * Reports whether the members of a type are known. Other types, such as conditional types, are compared as text.
 * @type {(type: Type) => boolean}
 */
function isObject(type) {
  if (type.isIntersection()) return type.types.every(isObject)
  if (!(type.flags & ts.TypeFlags.Object)) return false
  return (
    !(type.objectFlags & ts.ObjectFlags.Mapped) || members(type).length + checker.getIndexInfosOfType(type).length > 0
  )
}

/** @type {(type: Type) => boolean} */
function isGenerated(type) {
  return /\/gen\/\w+_pb\.d\.ts$/.test(
    (type.aliasSymbol ?? type.symbol)?.declarations?.[0]?.getSourceFile().fileName ?? '',
  )
}

/** @type {(type: Type) => readonly Type[]} */
function alternatives(type) {
  return type.isUnion() ? type.types : [type]
}

/** @type {(type: Type) => string | undefined} */
function nameOf(type) {
  return (type.aliasSymbol ?? type.symbol)?.name
}

/** @type {(type: Type) => string} */
function text(type) {
  const { NoTruncation, InTypeAlias, UseAliasDefinedOutsideCurrentScope } = ts.TypeFormatFlags
  return checker.typeToString(type, undefined, NoTruncation | InTypeAlias | UseAliasDefinedOutsideCurrentScope)
}

/** @type {(path: string, problem: string) => void} */
function report(path, problem) {
  console.log(`${path}: ${problem}`)
}
