// Generates src/gen from the schemas in proto/api. With --check, it changes nothing and fails if src/gen is stale.
import { execFileSync } from 'node:child_process'
import { cpSync, mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'

const local = (path) => fileURLToPath(new URL(`../${path}`, import.meta.url))
const contents = (dir) => readdirSync(dir).map((name) => name + readFileSync(join(dir, name), 'utf8'))

const work = mkdtempSync(join(tmpdir(), 'pawl-generate-'))
try {
  // The schemas import each other as pawl/api/v1/NAME.proto.
  cpSync(local('../../proto/api'), join(work, 'pawl/api'), { recursive: true })
  const plugin = { local: local('node_modules/.bin/protoc-gen-es'), out: 'out', opt: 'target=ts,import_extension=js' }
  const template = JSON.stringify({ version: 'v2', plugins: [plugin] })
  execFileSync(local('node_modules/.bin/buf'), ['generate', '--template', template], { cwd: work, stdio: 'inherit' })
  const fresh = join(work, 'out/pawl/api/v1')
  if (!process.argv.includes('--check')) {
    rmSync(local('src/gen'), { recursive: true, force: true })
    cpSync(fresh, local('src/gen'), { recursive: true })
  } else if (contents(fresh).join() !== contents(local('src/gen')).join()) {
    console.error('sdk/typescript/src/gen is stale; run make typescript-sdk-generate')
    process.exitCode = 1
  }
} finally {
  rmSync(work, { recursive: true })
}
