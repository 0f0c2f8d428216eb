// typescript-eslint needs the JavaScript API of TypeScript 6, so package.json installs that as "typescript".
// The tsc command comes from TypeScript 7, which is installed as "@typescript/native".
import js from '@eslint/js'
import { defineConfig } from 'eslint/config'
import typescript from 'typescript-eslint'

export default defineConfig({ ignores: ['src/api/types.ts'] }, js.configs.recommended, typescript.configs.recommended, {
  rules: { eqeqeq: 'error', '@typescript-eslint/no-unused-vars': ['error', { ignoreRestSiblings: true }] },
})
