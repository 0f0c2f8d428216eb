"""Books a trip, and cancels the bookings if a later step fails."""

import logging

import pawl

log = logging.getLogger(__name__)


# The steps are placeholders for calls to other services.
@pawl.step
def book_flight(traveller: str, city: str) -> str:
    return f"flight to {city}"


@pawl.step
def book_hotel(traveller: str, city: str) -> str:
    return f"hotel in {city}"


@pawl.step
def refund_card(traveller: str) -> None:
    """Also runs after a failed charge, so it must succeed if there is nothing to refund."""
    log.info("refunded any charge with the key %s", pawl.attempt().compensated_key)


@pawl.step(compensation=refund_card)
def charge_card(traveller: str) -> str:
    if traveller == "Mallory":
        raise pawl.Terminal("the card was declined")  # not retried
    return "paid"


@pawl.step
def cancel_flight(booking: str) -> None:
    log.info("canceled the %s", booking)


@pawl.step
def cancel_hotel(booking: str) -> None:
    log.info("canceled the %s", booking)


@pawl.durable
def book_trip(traveller: str, city: str) -> dict[str, str]:
    """If the function fails, the compensations run, newest first."""
    flight = book_flight(traveller, city)
    pawl.compensate(cancel_flight, flight)
    hotel = book_hotel(traveller, city)
    pawl.compensate(cancel_hotel, hotel)
    charge_card(traveller)
    return {"flight": flight, "hotel": hotel}


if __name__ == "__main__":
    pawl.serve()
