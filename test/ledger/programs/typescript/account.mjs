// The entity account, and the function teller that calls it.
import * as pawl from '../../../../sdk/typescript/dist/esm/index.js'
import { runBlock } from './interpreter.mjs'

async function teller({ order, entity, method, program, after, races, catches }) {
  const call = () => pawl.remoteEntity(entity)(order)[method]({ order, program })
  try {
    await (races ? pawl.race(call, () => pawl.waitFor('stop')) : call())
  } catch (error) {
    if (!catches || !(error instanceof pawl.StepFailed || error instanceof pawl.TimedOut)) throw error
  }
  return runBlock(order, '', after)
}

async function withdraw(state, { order, program }) {
  for (const node of program.body) {
    const receiver = pawl.remoteEntity('account')(order + node.id).deposit
    if (node.op === 'deposit') await receiver({ cents: node.n })
    else if (node.op === 'detach') await receiver.detach({ cents: node.n })
    else await runBlock(order, '', node)
    if (node.op !== 'sleep') state.cents -= node.n ?? 0
  }
}

const deposit = (state, { cents }) => ({ cents: (state.cents += cents) })

export function declareAccounts() {
  return Object.entries({ '': {}, strict_: { strict: true } }).flatMap(([prefix, options]) => [
    pawl.entity(`${prefix}account`, { cents: 0 }, { withdraw, timed_withdraw: withdraw, deposit }, options),
    pawl.fn(`${prefix}teller`, options, teller),
    pawl.fn(`${prefix}timed_teller`, options, teller),
  ])
}
