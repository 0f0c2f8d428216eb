package proxy

import (
	"context"
	"crypto/rand"
	"encoding/base64"
	"fmt"
	"log"
	"net/http"
	"os"
	"slices"
	"strings"
	"testing"

	pawl "github.com/pawlhq/pawl/sdk"
)

// The worker of each language uses the SDK's default settings, and serves two functions:
//
//   - batch runs one step for each page in parallel, and returns the total size of their results. Each result has
//     pageSize bytes of random Base64.
//   - payment runs one step without retries.
//
// Each function has a forward-only version with the prefix "durable_". Each step records the variable WORKER in the ledger.
const pageSize = 2_000_000

type batchInput struct {
	First int `json:"first"` // the number of the first page
	Pages int `json:"pages"`
}

type paymentInput struct {
	Entry string `json:"entry"`
}

// workerArgument makes the test binary run the Go worker, which needs its own process to be frozen.
const workerArgument = "worker"

var workerCommands = map[string][]string{
	"go":         {os.Args[0], workerArgument},
	"python":     {"../../sdk/python/.venv/bin/python", "programs/python/worker.py"},
	"typescript": {"node", "programs/typescript/worker.mjs"},
}

func TestMain(m *testing.M) {
	if !slices.Equal(os.Args[1:], []string{workerArgument}) {
		m.Run()
	} else if err := serveGoWorker(); err != nil {
		log.Fatal(err)
	}
}

func serveGoWorker() error {
	render := pawl.NewStep("render", func(_ context.Context, page int) (string, error) {
		data := make([]byte, base64.StdEncoding.DecodedLen(pageSize))
		rand.Read(data)
		return base64.StdEncoding.EncodeToString(data), postEntry(fmt.Sprint("pages/", page))
	})
	pay := pawl.NewStep("pay", func(_ context.Context, entry string) (any, error) { return nil, postEntry(entry) }, pawl.Retries(0))
	batch := func(c *pawl.Context, in batchInput) (size int, err error) {
		pages := make([]int, in.Pages)
		for i := range pages {
			pages[i] = in.First + i
		}
		results, err := pawl.Each(c, pages, 0, func(c *pawl.Context, page int) (string, error) { return render.Call(c, page) })
		for _, result := range results {
			size += len(result)
		}
		return size, err
	}
	payment := func(c *pawl.Context, in paymentInput) (any, error) { return pay.Call(c, in.Entry) }
	pawl.NewFunction("batch", batch)
	pawl.NewFunction("payment", payment)
	pawl.NewDurable("durable_batch", batch)
	pawl.NewDurable("durable_payment", payment)
	return pawl.Serve(context.Background())
}

func postEntry(entry string) error {
	resp, err := http.Post("http://"+os.Getenv("LEDGER")+"/"+entry, "text/plain", strings.NewReader(os.Getenv("WORKER")))
	if err != nil {
		return err
	}
	return resp.Body.Close()
}
