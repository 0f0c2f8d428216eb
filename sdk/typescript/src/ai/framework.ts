// Checks that the installed AI SDK has the exports and the hooks that the adapter uses.
import { tracingChannel } from 'node:diagnostics_channel'
import * as ai from 'ai'
import { scope } from '../replay/branch.js'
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
let checksTransforms = false

// The import only warns, because a client that uses toUIMessageStream needs none of these features.
if (missingExports.length > 0) process.emitWarning(`pawl: ${describe(missingExports)}`)
else void checkHooks(['_internal.generateCallId', 'telemetry hooks'])

/** Throws if the AI SDK lacks an export that the adapter needs. */
export function requireFramework(): void {
  if (missingExports.length > 0) throw new TypeError(describe(missingExports))
}

/**
 * Starts to observe the transforms of a streamText call in a classic function. This patches ReadableStream, so the
 * check of that patch also waits for the first such call. It starts before that call, and reaches its model first.
 */
export function observeTransforms(): undefined {
  if (!checksTransforms) {
    checksTransforms = true
    void scope.run(undefined, () => checkHooks(['detectable transforms', 'observable partial outputs']))
  }
  return Transforms.begin()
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

async function checkHooks(hooks: (keyof typeof supportedHooks)[]): Promise<void> {
  await probe(checksTransforms).catch(() => {}) // A failed probe leaves the hooks unconfirmed.
  const missing = hooks.filter((name) => !supportedHooks[name])
  if (missing.includes('_internal.generateCallId')) missing.splice(1, 0, 'detectable transforms') // They need that hook.
  if (missing.length > 0) process.emitWarning(`pawl: ${describe(missing)}`)
}

/** Runs streamText with an empty model. It uses only microtasks. */
async function probe(withTransforms: boolean): Promise<void> {
  let transforms: Transforms | undefined
  const respond = async () => {
    supportedHooks['detectable transforms'] ||= transforms?.count === 1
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
        return withTransforms ? Transforms.begin() : undefined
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
