// Checks at import that the installed AI SDK has the exports and the hooks that the adapter uses.
import { tracingChannel } from 'node:diagnostics_channel'
import * as ai from 'ai'
import { Transforms } from './transforms.js'

const testedVersions = '7.1.1 and 7.1.5'
const requiredExports = [
  'asSchema',
  'createDownload',
  'createIdGenerator',
  'DownloadError',
  'generateId',
  'NoObjectGeneratedError',
  'NoOutputGeneratedError',
  'registerTelemetry',
  'streamText',
  'ToolChoiceViolationError',
  'ToolLoopAgent',
  'wrapLanguageModel',
]
const missingExports = requiredExports.filter((name) => !Reflect.get(ai, name))
const supportedHooks = {
  '_internal.generateCallId': false,
  'telemetry hooks': false,
  'detectable transforms': false,
  'observable partial outputs': false,
}

// The import only warns, because a client that uses toUIMessageStream needs none of these features.
if (missingExports.length > 0) process.emitWarning(`pawl: ${describe(missingExports)}`)
else void checkHooks()

/** Throws if the AI SDK lacks an export that the adapter needs. */
export function requireFramework(): void {
  if (missingExports.length > 0) throw new TypeError(describe(missingExports))
}

/** Reports whether a streamText call in which no transform was detected really has none. */
export function detectsTransforms(): boolean {
  return supportedHooks['detectable transforms']
}

/** Reports whether a tracer receives the events of every run whose telemetry is enabled. */
export function hasTracer(): boolean {
  return Boolean(Object(tracingChannel('ai:telemetry')).hasSubscribers)
}

function describe(missing: string[]): string {
  return `the package "ai" must have version 7.1 or later, and was tested in versions ${testedVersions}; the installed version lacks ${missing.join(', ')}`
}

async function checkHooks(): Promise<void> {
  await probe().catch(() => {}) // A failed probe leaves the hooks unconfirmed.
  const missing = Object.entries(supportedHooks).flatMap(([name, supported]) => (supported ? [] : name))
  if (missing.length > 0) process.emitWarning(`pawl: ${describe(missing)}`)
}

/** Runs streamText with an empty model. It uses only microtasks, so it ends before a worker receives a task. */
async function probe(): Promise<void> {
  let transforms: Transforms | undefined
  const respond = async () => {
    supportedHooks['detectable transforms'] = transforms?.count === 1
    throw new Error('the probe has no model')
  }
  const executeLanguageModelCall: ai.Telemetry['executeLanguageModelCall'] = ({ execute }) => {
    supportedHooks['telemetry hooks'] = true
    return execute()
  }
  const isEnabled = !hasTracer() // The probe must not appear in the user's traces.
  supportedHooks['telemetry hooks'] = !isEnabled
  const identity = { specificationVersion: 'v4', provider: 'pawl', modelId: 'probe', supportedUrls: {} } as const
  const result = ai.streamText({
    model: { ...identity, doGenerate: respond, doStream: respond },
    prompt: 'probe',
    experimental_transform: () => new TransformStream(),
    telemetry: { isEnabled, integrations: { executeLanguageModelCall } },
    onError() {},
    _internal: {
      get retention() {
        return Transforms.begin()
      },
      generateCallId() {
        transforms = Transforms.end()
        supportedHooks['_internal.generateCallId'] = true
        return 'probe'
      },
    },
  })
  if (transforms)
    transforms.onOutput = async (chunk) =>
      void (supportedHooks['observable partial outputs'] ||= 'partialOutput' in chunk)
  await result.consumeStream()
}
