// A module that recorded-time.test.ts loads after its first forward-only declaration.
import rfdc from 'rfdc'

export class LateStamp extends Date {}
export const LateClock = Date
export const dependencies = { Clock: Date }
export const clone = rfdc()

const hasType = (value: object, type: unknown) => value.constructor === type
const names = new Map<unknown, string>([[Date, 'date']])

/** Returns the results of several ways to recognize a date. */
export function recognize(value: object): boolean[] {
  const type = Date
  return [
    value instanceof Date && value.constructor === Date,
    value.constructor === type,
    value.constructor === LateClock,
    hasType(value, Date),
    Object.is(value.constructor, Date),
    Object.getPrototypeOf(value) === Date.prototype,
    names.has(value.constructor),
  ]
}
