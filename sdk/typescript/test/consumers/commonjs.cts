import * as pawl from '@pawlhq/sdk'
import { testKit } from '@pawlhq/sdk/testing'

const double = pawl.step('double', (n: number) => n * 2)
const answer = pawl.fn('answer', () => double(21))

async function main() {
  const kit = await testKit()
  const result: number = await kit.run(answer, undefined)
  await kit.close()
  console.log(result, /dist.(esm|cjs)/.exec(require.resolve('@pawlhq/sdk'))?.[1])
}

void main()
