// Command saga books the parts of a trip, and undoes the bookings and the deposit if one part is unavailable.
package main

import (
	"context"
	"errors"
	"sync"

	"github.com/pawlhq/pawl/examples/program"
	pawl "github.com/pawlhq/pawl/sdk"
)

type part struct{ Trip, What, City string }

func (p part) key() string { return p.Trip + "/" + p.What }

type booking struct {
	State string `json:"state"`
}

type receipt struct {
	Payment string `json:"payment"`
}

// agency simulates the booking and payment services. It stores the state of each part and payment.
var agency sync.Map

func book(_ context.Context, t *pawl.Task[part]) (booking, error) {
	if t.Input.What == "car" && t.Input.City == "Venice" {
		return booking{}, pawl.Terminal(errors.New("no cars in Venice"))
	}
	if state, _ := agency.LoadOrStore(t.Input.key(), "booked"); state != "booked" {
		return booking{}, pawl.Terminal(errors.New("the trip was canceled"))
	}
	return booking{"booked"}, nil
}

func cancel(_ context.Context, t *pawl.Task[part]) (booking, error) {
	// The mark blocks a booking attempt that is still in flight.
	if state, _ := agency.LoadOrStore(t.Input.key(), "not booked"); state == "not booked" {
		return booking{"not booked"}, nil
	}
	agency.Store(t.Input.key(), "canceled")
	return booking{"canceled"}, nil
}

func charge(_ context.Context, t *pawl.Task[part]) (receipt, error) {
	payment := "deposit/" + t.Input.Trip
	agency.LoadOrStore(payment, "charged")
	return receipt{payment}, nil
}

func refund(_ context.Context, t *pawl.Task[receipt]) (booking, error) {
	agency.Store(t.Input.Payment, "refunded")
	return booking{"refunded"}, nil
}

func main() {
	program.Work(func(w *pawl.Worker) {
		pawl.Handle(w, "book", book)
		pawl.Handle(w, "cancel", cancel)
		pawl.Handle(w, "charge", charge)
		pawl.Handle(w, "refund", refund)
	})
}
