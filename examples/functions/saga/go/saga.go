// Package saga books a trip, and cancels the bookings if a later step fails.
package saga

import (
	"context"
	"errors"
	"log"

	pawl "github.com/pawlhq/pawl/sdk"
)

// Trip is the input of BookTrip.
type Trip struct {
	Traveller string `json:"traveller"`
	City      string `json:"city"`
}

// Bookings is the result of BookTrip.
type Bookings struct {
	Flight string `json:"flight"`
	Hotel  string `json:"hotel"`
}

// The steps are placeholders for calls to other services.
var (
	BookFlight = pawl.NewStep("book_flight", func(_ context.Context, t Trip) (string, error) {
		return "flight to " + t.City, nil
	})
	BookHotel = pawl.NewStep("book_hotel", func(_ context.Context, t Trip) (string, error) {
		return "hotel in " + t.City, nil
	})
	ChargeCard = pawl.NewStep("charge_card", func(_ context.Context, t Trip) (string, error) {
		if t.Traveller == "Mallory" {
			return "", pawl.Terminal(errors.New("the card was declined")) // not retried
		}
		return "paid", nil
	}, pawl.CompensatedBy(RefundCard))
	// RefundCard also runs after a failed charge, so it must succeed if there is nothing to refund.
	RefundCard = pawl.NewStep("refund_card", func(ctx context.Context, _ Trip) (struct{}, error) {
		attempt, _ := pawl.AttemptOf(ctx)
		log.Println("refunded any charge with the key", attempt.CompensatedKey)
		return struct{}{}, nil
	})
	CancelFlight = pawl.NewStep("cancel_flight", cancel)
	CancelHotel  = pawl.NewStep("cancel_hotel", cancel)
)

func cancel(_ context.Context, booking string) (struct{}, error) {
	log.Println("canceled the", booking)
	return struct{}{}, nil
}

// BookTrip books and pays for a trip. If the function fails, the compensations run, newest first.
var BookTrip = pawl.NewDurable("book_trip", func(c *pawl.Context, trip Trip) (Bookings, error) {
	flight := BookFlight.Must(c, trip)
	pawl.Compensate(c, CancelFlight, flight)
	hotel := BookHotel.Must(c, trip)
	pawl.Compensate(c, CancelHotel, hotel)
	ChargeCard.Must(c, trip)
	return Bookings{Flight: flight, Hotel: hotel}, nil
})
