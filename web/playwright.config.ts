import { existsSync } from 'node:fs'
import { delimiter, join } from 'node:path'
import { defineConfig } from '@playwright/test'

const onPath = (name: string) =>
  process.env.PATH?.split(delimiter)
    .map((folder) => join(folder, name))
    .find(existsSync)

export default defineConfig({
  testDir: 'test',
  workers: 1,
  forbidOnly: true,
  reporter: 'list',
  timeout: 180_000,
  expect: { timeout: 20_000 },
  projects: [
    { name: 'tests', testMatch: '*.test.ts' },
    { name: 'pictures', testMatch: 'pictures.ts' },
  ],
  use: {
    actionTimeout: 20_000,
    viewport: { width: 1360, height: 860 },
    timezoneId: 'America/New_York',
    permissions: ['clipboard-read', 'clipboard-write'],
    screenshot: 'only-on-failure',
    launchOptions: {
      executablePath:
        process.env.CHROMIUM ?? onPath('chromium') ?? onPath('chromium-browser') ?? onPath('google-chrome'),
      args: ['--disable-gpu', '--disable-quic'],
    },
  },
})
