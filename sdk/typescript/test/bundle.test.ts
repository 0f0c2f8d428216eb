// Bundles an application with the SDK into one minified file, and runs it in a directory without node_modules.
import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import http2 from 'node:http2'
import { join } from 'node:path'
import { test } from 'node:test'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import { build } from 'rolldown'
import * as pawl from '../dist/esm/index.js'
import { cluster, temporaryDirectory } from './support.js'

const { address } = await cluster()

test('a client and a worker run from one minified file', async (t) => {
  const cwd = temporaryDirectory(t)
  const file = join(cwd, 'app.mjs')
  const input = fileURLToPath(new URL('bundled-app.js', import.meta.url))
  await build({ input, platform: 'node', external: '@opentelemetry/api', output: { file, minify: true } })
  const { stdout, stderr } = await promisify(execFile)(process.execPath, [file, address], { cwd })
  assert.match(stdout, /^StepFailed:Terminal StepFailed:Declined StepFailed:\S{1,2}\nRejected 7\n$/)
  assert.equal(stderr.match(/looks minified.*--keep-names/g)?.length, 1, stderr)
})

for (const runtime of ['Bun', 'Deno']) {
  test(`a worker for functions refuses to start on ${runtime}`, async (t) => {
    process.versions[runtime.toLowerCase()] = '1.2.3'
    t.after(() => delete process.versions[runtime.toLowerCase()])
    const serve = [pawl.fn('nothing', () => {})]
    const refusal = new RegExp(`needs Node.js 20 or later, but this program runs on ${runtime} 1.2.3`)
    assert.throws(() => new pawl.Worker({ address, serve }).kill(), refusal)
    await assert.rejects(pawl.check({ serve, client: new pawl.Client({ address }) }), refusal)
  })
}

test('a client reads a response whose data is emitted before its headers, as on Deno', async (t) => {
  const probe = http2.connect(`http://${address}`)
  const streams = Object.getPrototypeOf(probe.request().on('error', () => {})) as http2.ClientHttp2Stream
  probe.destroy()
  const { emit } = streams
  t.mock.method(streams, 'emit', function (this: http2.ClientHttp2Stream, event: string, ...args: unknown[]) {
    const forward = () => emit.call(this, event, ...args)
    return event === 'response' ? this.once('data', forward) : forward()
  })
  assert.equal((await new pawl.Client({ address }).api.cluster.status()).members.length, 1)
})
