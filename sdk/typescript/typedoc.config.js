import { OptionDefaults } from 'typedoc'

export default {
  entryPoints: ['src/index.ts', 'src/testing.ts', 'src/postgres.ts', 'src/ai.ts'],
  tsconfig: 'tsconfig.json',
  readme: 'none',
  disableSources: true,
  excludeInternal: true,
  excludeExternals: true,
  highlightLanguages: ['typescript'],
  skipErrorChecking: true, // The build checks the types.
  blockTags: [...OptionDefaults.blockTags, '@generated'],
  excludeTags: [...OptionDefaults.excludeTags, '@generated'],
  validation: { notExported: false }, // Signatures use private utility types.
  treatWarningsAsErrors: true,
}
