// Command saga books the parts of a trip, and cancels them when one cannot be had.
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

// agency stands for the services that are booked with. It has the state of each part.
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
	// The mark keeps out an attempt to book that is still on its way.
	if state, _ := agency.LoadOrStore(t.Input.key(), "not booked"); state == "not booked" {
		return booking{"not booked"}, nil
	}
	agency.Store(t.Input.key(), "canceled")
	return booking{"canceled"}, nil
}

func main() {
	program.Work(func(w *pawl.Worker) {
		pawl.Handle(w, "book", book)
		pawl.Handle(w, "cancel", cancel)
	})
}
