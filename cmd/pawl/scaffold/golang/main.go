// Command orders serves all declared functions and steps. It connects to PAWL_ADDR, or to 127.0.0.1:8080.
package main

import (
	"context"
	"log"

	pawl "github.com/pawlhq/pawl/sdk"
)

func main() {
	// The name keeps other applications from running these steps.
	if err := pawl.Serve(context.Background(), pawl.WithBuild("{{application}}")); err != nil {
		log.Fatal(err)
	}
}
