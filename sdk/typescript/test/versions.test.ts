import assert from 'node:assert/strict'
import { existsSync, readFileSync } from 'node:fs'
import { test } from 'node:test'

const read = (path: string) => readFileSync(new URL(`../${path}`, import.meta.url), 'utf8')

/** Returns the words of a variable in sdk.mk. */
function variable(name: string): string[] {
  const value = new RegExp(`^${name} = (.*)`, 'm').exec(read('sdk.mk').replaceAll('\\\n', ''))?.[1]
  assert.ok(value, `sdk.mk has no variable ${name}`)
  return value.split(/ +/)
}

test('the package and the manual name the tested versions of Node', () => {
  const versions = variable('NODE_VERSIONS')
  const { engines } = JSON.parse(read('package.json')) as { engines: { node: string } }
  assert.equal(engines.node, `>=${versions[0]}`)
  const statement = `is tested on Node ${versions.slice(0, -1).join(', ')} and ${versions.at(-1)}.`
  for (const page of ['README.md', '../../docs/typescript.md']) assert.ok(read(page).includes(statement), page)
})

// Newer versions of Node treat the arguments of --test as patterns, and ignore one that matches nothing.
test('the files that run on every version of Node exist', () => {
  for (const name of variable('NODE_VERSION_TESTS')) {
    assert.ok(existsSync(new URL(`../test/${name}.test.ts`, import.meta.url)), name)
  }
})
