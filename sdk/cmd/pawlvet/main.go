// Command pawlvet reports the system clock, randomness, goroutines and map order in the code of durable functions.
// It exits with a non-zero code if it finds any. Run it on packages, or through go vet:
//
//	go run github.com/pawlhq/pawl/sdk/cmd/pawlvet -test=false ./...
//	go vet -vettool="$(go tool -n pawlvet)" ./...
//
// The second form needs a tool directive in go.mod, which "pawl new go" writes. The comment //pawlvet:ignore suppresses
// the reports for its line.
//
// Warnings do not change the exit code. They cover a forward-only function that continues after a cancellation without
// testing for it, and map order in generic code, in libraries and in sorts with ties. go vet caches a successful
// result, so only the first form repeats the warnings for unchanged code.
package main

import (
	"golang.org/x/tools/go/analysis/singlechecker"

	"github.com/pawlhq/pawl/sdk/internal/determinism"
)

func main() { singlechecker.Main(determinism.Analyzer) }
