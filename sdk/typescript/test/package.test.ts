// Installs the tarball into an empty directory, and uses it as an application would.
import assert from 'node:assert/strict'
import { execFile, spawn } from 'node:child_process'
import { once } from 'node:events'
import { cpSync, mkdirSync, mkdtempSync, readdirSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { basename, join } from 'node:path'
import { after, test } from 'node:test'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import { binary, cluster, collect, until } from './support.js'

const local = (path: string) => fileURLToPath(new URL(`../${path}`, import.meta.url))
const { address, client } = await cluster()
const cwd = mkdtempSync(join(tmpdir(), 'pawl-package-'))
after(() => rmSync(cwd, { recursive: true }))
// NODE_TEST_CONTEXT would make a nested test runner report to this one.
const env = { ...process.env, PAWL_ADDR: address, NODE_TEST_CONTEXT: undefined, NO_COLOR: '1' }

async function run(command: string, ...args: string[]): Promise<string> {
  const failed = (error: Error & { stdout: string }) => assert.fail(`${error.message}\n${error.stdout}`)
  return (await promisify(execFile)(command, args, { cwd, env }).catch(failed)).stdout.trim()
}

const node = (...args: string[]) => run(process.execPath, ...args)
const filter = (path: string) => !/^(node_modules|dist|\..*)$/.test(basename(path))

writeFileSync(join(cwd, 'package.json'), '{ "type": "module" }')
const tarball = await node(local('scripts/pack.js'), '1.2.3', cwd)
// By default, npm waits longer for an unanswered request than this file may run.
await run('npm', 'install', '--prefer-offline', '--fetch-timeout=30000', '--no-audit', '--no-fund', tarball)
mkdirSync(join(cwd, 'node_modules/@types'))
for (const tool of ['@types/node', 'vitest', 'zod'])
  symlinkSync(local(`node_modules/${tool}`), join(cwd, 'node_modules', tool))
cpSync(local('../../examples/quickstart/typescript'), join(cwd, 'quickstart'), { recursive: true, filter })
for (const name of ['saga', 'approval', 'fanout', 'agent', 'cart', 'transfer', 'approval-link']) {
  cpSync(local(`../../examples/functions/${name}/typescript`), join(cwd, name), { recursive: true, filter })
}
cpSync(local('test/consumers'), cwd, { recursive: true })
await run(local('node_modules/.bin/tsc'))

test('the quick start survives kill -9 of its worker', async (t) => {
  const start = () => {
    const worker = spawn(process.execPath, ['dist/quickstart/worker.js'], { cwd, env, stdio: 'inherit' })
    t.after(() => worker.kill('SIGKILL'))
    return worker
  }
  const first = start()
  await client.api.functions.register({ name: 'process_order', version: 1 })
  const id = await run(binary, 'execution', 'start', 'process_order', '--input', '{"total": 100}')
  const order = client.execution(id)
  // A function that is still loaded would make the test wait for its lease.
  await until(async () => (await order.why()).some(({ kind }) => kind === 'calls'))
  first.kill('SIGKILL')
  await once(first, 'exit')
  await run(binary, 'execution', 'signal', id, '--ref', 'fulfilled', '--payload', '{"id": "P7"}')
  start()
  assert.deepEqual(await order.result(), { tax: 20, parcel: { id: 'P7' } })
  assert.equal((await collect(order.tasks())).filter((task) => task.name === 'calculate_tax').length, 1)
})

test('the tests of the quick start and the examples pass with node:test', async () => {
  const files = readdirSync(join(cwd, 'dist'), { recursive: true, encoding: 'utf8' }).filter((f) =>
    f.endsWith('.test.js'),
  )
  assert.equal(files.length, 8)
  // One process runs all files, which is faster than one for each.
  const imports = files.map((file) => `await import('./dist/${file}')`).join('\n')
  assert.match(await node('--test-reporter=tap', '--input-type=module', '-e', imports), /# pass 12\n# fail 0/)
})

test('the kit works with Vitest', async () => {
  assert.match(
    await node(local('node_modules/vitest/vitest.mjs'), 'run', 'vitest.spec.ts', '--exclude', 'dist'),
    /Tests +1 passed/,
  )
})

test('CommonJS shares the ES module if Node can require it, and otherwise has its own build', async () => {
  if (process.features.require_module) {
    assert.equal(await node('dist/commonjs.cjs'), '42 esm')
    assert.equal(await node('--no-experimental-require-module', 'dist/commonjs.cjs'), '42 cjs')
  } else {
    assert.equal(await node('dist/commonjs.cjs'), '42 cjs')
  }
})
