// Command functions is a worker that serves the Go versions of all examples.
package main

import (
	"context"
	"log"

	_ "github.com/pawlhq/pawl/examples/functions/agent/go" // Each import declares a function and its steps.
	_ "github.com/pawlhq/pawl/examples/functions/approval-link/go"
	_ "github.com/pawlhq/pawl/examples/functions/approval/go"
	_ "github.com/pawlhq/pawl/examples/functions/cart/go"
	_ "github.com/pawlhq/pawl/examples/functions/fanout/go"
	_ "github.com/pawlhq/pawl/examples/functions/saga/go"
	_ "github.com/pawlhq/pawl/examples/functions/transfer/go"
	pawl "github.com/pawlhq/pawl/sdk"
)

func main() {
	if err := pawl.Serve(context.Background()); err != nil {
		log.Fatal(err)
	}
}
