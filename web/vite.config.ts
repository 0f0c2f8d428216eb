import { createHash } from 'node:crypto'
import { readdirSync, readFileSync, statSync } from 'node:fs'
import { defineConfig, type Plugin } from 'vite'

/** Lists what dist was built from, so that a test without Node can tell when it is stale. */
const sources: Plugin = {
  name: 'sources',
  generateBundle() {
    const below = (folder: string) =>
      readdirSync(folder, { recursive: true, encoding: 'utf8' }).map(
        (name) => `${folder}/${name.replaceAll('\\', '/')}`,
      )
    const lines = ['index.html', 'package-lock.json', 'vite.config.ts', ...below('public'), ...below('src')]
      .filter((name) => statSync(name).isFile() && !name.includes('/.') && name !== 'src/api/types.ts')
      .sort()
      .map((name) => `${createHash('sha256').update(readFileSync(name)).digest('hex')}  ${name}\n`)
    this.emitFile({ type: 'asset', fileName: 'SOURCES', source: lines.join('') })
  },
}

export default defineConfig({
  plugins: [sources],
  build: {
    assetsInlineLimit: 0,
    modulePreload: false,
    license: { fileName: 'assets/licenses.txt' },
    // Names without hashes: while nodes are upgraded, a page of one version may ask a node of another.
    rolldownOptions: {
      output: {
        entryFileNames: 'assets/console.js',
        chunkFileNames: 'assets/[name].js',
        assetFileNames: 'assets/console[extname]',
        minifyInternalExports: false,
      },
    },
  },
  server: {
    proxy: {
      '^(/ns/[^/]+)?/(pawl\\.api|auth/|dev/|docs|recordings/|streams/)': `http://${process.env.PAWL_ADDR?.split(',')[0] ?? '127.0.0.1:8080'}`,
    },
  },
})
