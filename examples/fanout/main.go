// Command fanout counts the words of pages, many at a time.
package main

import (
	"context"
	"strings"

	"github.com/pawlhq/pawl/examples/program"
	pawl "github.com/pawlhq/pawl/sdk"
)

type page struct{ Text string }

type count struct {
	Words int `json:"words"`
}

func countWords(_ context.Context, t *pawl.Task[page]) (count, error) {
	return count{len(strings.Fields(t.Input.Text))}, nil
}

func main() {
	program.Work(func(w *pawl.Worker) {
		pawl.Handle(w, "count_words", countWords, pawl.WithConcurrency(8))
	})
}
