// An application that uses Date through real libraries. date-libraries.test.ts runs it directly and as a bundle.
import { Temporal } from '@js-temporal/polyfill'
import { constructNow, startOfToday } from 'date-fns'
import dayjs from 'dayjs'
// @ts-expect-error The package has no types.
import * as luxon from 'luxon'
import moment from 'moment'
import rfdc from 'rfdc'
import { Temporal as SmallTemporal } from 'temporal-polyfill'
import * as pawl from '../dist/esm/index.js'

const { DateTime } = luxon as { DateTime: { now(): { toMillis(): number } } }
const clone = rfdc()

/** Returns the distance of each clock from the recorded time, and the results of comparisons with Date. */
export const readClocks = pawl.durableFn('read_clocks', async () => {
  await pawl.sleep('30 days')
  const [time, date] = [Date.now(), new Date()]
  const clocks = [
    date,
    DateTime.now().toMillis(),
    dayjs(),
    moment(),
    constructNow(date),
    Temporal.Now.instant().epochMilliseconds,
    SmallTemporal.Now.instant().epochMilliseconds,
  ]
  return {
    time,
    offsets: clocks.map((clock) => Number(clock) - time),
    checks: [
      +startOfToday() === date.setHours(0, 0, 0, 0),
      date.constructor === Date,
      clone({ date }).date instanceof Date,
      rfdc()({ date }).date instanceof Date,
    ],
  }
})
