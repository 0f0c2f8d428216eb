// The function inbox, which waits for several names in each round.
import * as pawl from '../../../../sdk/typescript/dist/esm/index.js'
import { runBlock } from './interpreter.mjs'

const forms = ['Promise.race', 'cancel', 'pawl.race', 'spawn', 'Promise.any', 'then']

/** Returns a promise, or a function for a new branch of pawl.race. */
function openWait(form, channel, { stays, timed }) {
  const wait = () => channel.wait(timed ? { timeout: '1h' } : {})
  if (form === 'pawl.race' && !stays) return wait
  if (form === 'then' && stays) return wait().then((received) => received)
  return form === 'spawn' && stays ? pawl.spawn(wait) : wait()
}

function firstOf(form, waits) {
  if (form === 'pawl.race') return pawl.race(...waits.map((wait) => (typeof wait === 'function' ? wait : () => wait)))
  return form === 'Promise.any' ? Promise.any(waits) : Promise.race(waits)
}

async function consume(requests, { order, sources, count, form: index }) {
  const [form, waits, numbers] = [forms[index % forms.length], [], []]
  while (numbers.length < count) {
    for (const [i, source] of sources.entries()) {
      waits[i] ??= openWait(form, source.request ? requests[source.name] : pawl.signal(source.name), source)
    }
    const received = await firstOf(form, waits)
    const { number, source } = received.value ?? received
    for (const [i, { stays }] of sources.entries()) {
      if (i !== source && !stays && form === 'cancel') waits[i].cancel()
      if (i === source || !stays) waits[i] = undefined
    }
    await runBlock(order, `_${number}`, sources[source].handler)
    numbers.push(number)
    received.reply?.({ receipt: number })
  }
  return numbers
}

export function declareInboxes() {
  return ['inbox', 'strict_inbox'].map((fn) => {
    const requests = Object.fromEntries(['a', 'b', 'c'].map((name) => [name, pawl.request(fn, name)]))
    return pawl.fn(fn, { strict: fn !== 'inbox' }, (input) => consume(requests, input))
  })
}
