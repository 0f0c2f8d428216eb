// The releases of the entity purse, which have different fields.
import * as pawl from '../../../../sdk/typescript/dist/esm/index.js'
import { runBlock } from './interpreter.mjs'

function declarePurse(release, amount, stateVersion) {
  const [scale, tagged] = [stateVersion === 3 ? 10 : 1, release !== 'first']
  const migrate = ({ balance, ...state }, from) => ({ ...state, cents: (from < 2 ? balance : state.cents) * scale })
  async function add(state, { order, cents, program }) {
    const view = { release, cents: state[amount] / scale, ages: state.lines.map((line) => line.age++) }
    if (tagged) Object.assign(view, { tips: state.tips++, tags: state.lines.map((line) => line.tag ?? 0) })
    state[amount] += cents * scale
    state.lines.push({ id: state.lines.length, age: 0, ...(tagged && { tag: cents }) })
    await runBlock(order, '', program)
    return view
  }
  const defaults = { [amount]: 0, lines: [], ...(tagged && { tips: 0 }) }
  const options = stateVersion > 1 ? { stateVersion, migrate } : {}
  return ['purse', 'strict_purse'].map((name) =>
    pawl.entity(name, defaults, { add }, { ...options, strict: name !== 'purse' }),
  )
}

export function purseReleases() {
  const added = declarePurse('added', 'balance', 1)
  return {
    first: declarePurse('first', 'balance', 1),
    added,
    renamed: declarePurse('renamed', 'cents', 2),
    scaled: declarePurse('scaled', 'cents', 3),
    unmigrated: declarePurse('unmigrated', 'cents', 1),
    validator: added, // A schema cannot convert a state.
  }
}
