// Compiles dist/esm, and dist/cjs for loaders that cannot require an ES module, such as Node before 20.19.
import { execFileSync } from 'node:child_process'
import { rmSync, writeFileSync } from 'node:fs'
import { fileURLToPath } from 'node:url'

process.chdir(fileURLToPath(new URL('..', import.meta.url)))
const tsc = (...args) => execFileSync('node_modules/.bin/tsc', args, { stdio: 'inherit' })

rmSync('dist', { recursive: true, force: true })
tsc()
tsc('--module', 'commonjs', '--moduleResolution', 'bundler', '--outDir', 'dist/cjs', '--noCheck')
writeFileSync('dist/cjs/package.json', '{ "type": "commonjs" }\n')
