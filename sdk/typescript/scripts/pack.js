// Writes the package's tarball from dist, which must be built, and prints its path.
// Usage: node scripts/pack.js VERSION DIRECTORY
import { execFileSync } from 'node:child_process'
import { cpSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'

const [version, directory] = process.argv.slice(2)
const local = (path) => new URL(`../${path}`, import.meta.url)
const manifest = { ...JSON.parse(readFileSync(local('package.json'), 'utf8')), version }
for (const key of ['scripts', 'devDependencies', 'prettier']) delete manifest[key]

const work = mkdtempSync(join(tmpdir(), 'pawl-pack-'))
try {
  cpSync(local('dist'), join(work, 'dist'), { recursive: true })
  cpSync(local('../../LICENSE'), join(work, 'LICENSE'))
  cpSync(local('README.md'), join(work, 'README.md'))
  writeFileSync(join(work, 'package.json'), `${JSON.stringify(manifest, null, 2)}\n`)
  mkdirSync(directory, { recursive: true })
  const name = execFileSync('npm', ['pack', '--silent', '--pack-destination', resolve(directory)], { cwd: work })
  console.log(join(directory, name.toString().trim()))
} finally {
  rmSync(work, { recursive: true })
}
