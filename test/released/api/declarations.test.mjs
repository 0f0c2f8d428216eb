import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { fileURLToPath } from 'node:url'

// Each case is a declaration file, in which «OLD→NEW» marks a change.
const compatible = {
  newExport: 'export const a: 1; «→export const b: 2»',
  newOption: 'export function f(o?: { a?: string; «→b?: number» }): void',
  extendedOptions: 'interface A { a?: 1 }; interface B extends A { b?: 1 }; export function f(o?: «A→B»): void',
  optionalParameter: 'export function f(a: string«→, b?: number»): void',
  widerParameter: 'export function f(a: string«→ | number»): void',
  widerHandle: 'interface A { a(): void }; interface B extends A { b(): void }; export function f(h: «B→A»): void',
  newOverload: '«→export function f(a: number): void;» export function f(a: string): void',
  newResult: 'export function f(): Promise<«void→string»>',
  newStatus: 'export function f(): "a" | "b"«→ | "c"»',
  newCallbackArgument: 'export function f(g: (a: string«→, b: number») => void): void',
  newMemberOfHandle: 'export interface S<T> { a: T; «→b: T» }; export function f<T>(s: S<T>): S<T>',
  privateMember: 'export class C { #private; private «a→b»; m(): C }',
  symbolKey: 'declare const key: unique symbol; export interface S { [key]: 1 }',
}
const breaking = {
  removedExport: 'export const a: 1; «export const b: 2→»',
  typeOnlyExport: 'declare class C {}; export { «→type» C }',
  removedOption: 'export function f(o?: { a?: string; «b?: number→» }): void',
  requiredOption: 'export function f(o: { a«?→»: unknown }): void',
  newRequiredOption: 'export interface O { a?: 1; «→b: 1» }; export function f(o: O): void',
  requiredParameter: 'export class C { constructor(«→a: string») }',
  removedParameter: 'export function f(«a?: string→»): void',
  narrowerParameter: 'export function f(a: string« | number→»): void',
  removedOverload: '«export function f(a: number): void;→» export function f(a: string): void',
  changedResult: 'export function f(): Promise<{ a: «string→number» }[]>',
  optionalResult: 'export function f(): { a«→?»: string }',
  removedStatus: 'export type Status = "a" | "b"« | "c"→»',
  widerCallbackArgument: 'export function f(g: (a: string«→ | null») => void): void',
  removedMethod: 'declare class C<T> { «m→n»(): T }; export function f(): C<string>',
  newConstraint: 'export function f<T«→ extends string»>(a: T): void',
  newTypeParameter: 'export interface S<T«→, U»> { a: T }',
  conditionalType: 'type J<T> = T extends «Date→object» ? never : T; export function f<T>(a: J<T>): void',
}

test('only breaking changes are reported', (t) => {
  const root = mkdtempSync(join(tmpdir(), 'pawl-declarations-'))
  t.after(() => rmSync(root, { recursive: true }))
  const versions = [1, 2].map((version) => {
    const [directory, exports] = [join(root, String(version)), {}]
    mkdirSync(directory)
    for (const [name, source] of Object.entries({ ...compatible, ...breaking })) {
      writeFileSync(join(directory, `${name}.d.ts`), source.replace(/«(.*?)→(.*?)»/g, `$${version}`) + '\nexport {}')
      exports[`./${name}`] = { import: `./${name}.js` }
    }
    writeFileSync(join(directory, 'package.json'), JSON.stringify({ name: 'sdk', exports }))
    return directory
  })
  const script = fileURLToPath(new URL('declarations.mjs', import.meta.url))
  const output = execFileSync(process.execPath, [script, ...versions], { encoding: 'utf8' })
  assert.deepEqual(new Set(output.match(/(?<=^sdk\/)\w+/gm)), new Set(Object.keys(breaking)))
})
