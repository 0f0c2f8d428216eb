import * as pawl from '@pawlhq/sdk'

export interface Trip {
  traveller: string
  city: string
}

// The steps stand in for calls to other services.
export const bookFlight = pawl.step('book_flight', (trip: Trip) => `flight to ${trip.city}`)
export const bookHotel = pawl.step('book_hotel', (trip: Trip) => `hotel in ${trip.city}`)
export const cancelFlight = pawl.step('cancel_flight', (booking: string) => pawl.log.info(`canceled the ${booking}`))
export const cancelHotel = pawl.step('cancel_hotel', (booking: string) => pawl.log.info(`canceled the ${booking}`))

// refundCard also runs after a failed charge, so it must succeed if there is nothing to refund.
export const refundCard = pawl.step('refund_card', () => {
  pawl.log.info(`refunded any charge with the key ${pawl.attempt().compensatedKey}`)
})

export const chargeCard = pawl.step('charge_card', { compensation: refundCard }, (trip: Trip) => {
  if (trip.traveller === 'Mallory') throw new pawl.Terminal('the card was declined') // not retried
  return 'paid'
})

// If the function fails or is canceled, the registered compensations run, newest first.
export const bookTrip = pawl.durableFn('book_trip', async (trip: Trip) => {
  const flight = await bookFlight(trip)
  pawl.compensate(cancelFlight, flight)
  const hotel = await bookHotel(trip)
  pawl.compensate(cancelHotel, hotel)
  await chargeCard(trip)
  return { flight, hotel }
})
