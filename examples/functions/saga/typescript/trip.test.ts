import assert from 'node:assert/strict'
import { test } from 'node:test'
import { testKit } from '@pawlhq/sdk/testing'
import { bookHotel, bookTrip, cancelFlight, cancelHotel } from './trip.js'

test('a trip is booked although the worker crashes', async (t) => {
  const kit = await testKit(t)
  kit.crashAfter(bookHotel)
  const { flight, hotel } = await kit.run(bookTrip, { traveller: 'Ada', city: 'Lisbon' })
  assert.deepEqual([flight, hotel], ['flight to Lisbon', 'hotel in Lisbon'])
})

test('a declined card cancels the hotel and then the flight', async (t) => {
  const kit = await testKit(t)
  const canceled: string[] = []
  kit.mock(cancelFlight, (booking) => void canceled.push(booking))
  kit.mock(cancelHotel, (booking) => void canceled.push(booking))
  await assert.rejects(kit.run(bookTrip, { traveller: 'Mallory', city: 'Oslo' }), /the card was declined/)
  assert.deepEqual(canceled, ['hotel in Oslo', 'flight to Oslo'])
})
