// The application that bundle.test.ts minifies. It prints the error types that a function receives.
import * as pawl from '../dist/esm/index.js'

class Declined extends pawl.Terminal {
  override name = 'Declined'
}
class Unnamed extends pawl.Terminal {}

const errors = [new pawl.Terminal('no'), new Declined('no'), new Unnamed('no')]
const fail = pawl.step('fail', (index: number): Promise<string> => Promise.reject(errors[index]))
const types = pawl.fn('types', () =>
  pawl.each([0, 1, 2], (index) => fail(index).catch((error: pawl.StepFailed) => `${error.name}:${error.type}`)),
)

const counter = pawl.entity('Counter', { count: 0 }, { add: (state, n: number) => (state.count += n) })
const ask = pawl.request<number, never>('refuse', 'ask', { starts: true })
pawl.fn('refuse', async () => {
  const request = await ask.wait()
  request.reject(String(await counter('a').add(request.value)))
})

const address = process.argv[2]
const worker = new pawl.Worker({ address })
const client = new pawl.Client({ address })
console.log(...(await client.run(types, undefined)))
await client
  .run(ask.to({ key: 'a', start: null }), 7)
  .catch((error: pawl.ExecutionFailed) => console.log(error.type, error.errorMessage))
await worker.stop()
