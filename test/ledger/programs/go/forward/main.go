// Command forward interprets the forward-only programs of the ledger test with the Go SDK.
// test/ledger/forward/README.md specifies the statements.
package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"log"
	"math"
	"net/http"
	"os"
	"time"

	pawl "github.com/pawlhq/pawl/sdk"
)

type transfer struct {
	Order string `json:"order"`
	Item  string `json:"item"`
	Cents int    `json:"cents"`
}

type invitation struct {
	Order  string              `json:"order"`
	Item   string              `json:"item"`
	Handle pawl.CallbackHandle `json:"handle"`
}

type receipt struct {
	Number float64 `json:"receipt"`
}

type till struct {
	Count int `json:"count"`
}

var (
	refund = bankStep("refund")
	steps  = map[string]*pawl.Step[transfer, receipt]{
		"pay":  bankStep("pay"),
		"book": bankStep("book", pawl.CompensatedBy(bankStep("unbook"))),
		"wire": bankStep("wire", pawl.Retries(1), pawl.CompensatedBy(bankStep("unwire", pawl.Retries(1)))),
		"once": bankStep("once", pawl.Retries(0)),
	}
	read      = bankStep("read", pawl.ReadOnly())
	link      = pawl.NewStep("link", sendLink)
	inline    = pawl.NewInlineStep[receipt]("inline", pawl.Retries(1))
	functions = map[string]*pawl.Function[input, output]{}
	spend     *pawl.Method[input, output]
	reverse   = pawl.NewDurable("reverse", func(c *pawl.Context, in input) (receipt, error) {
		return refund.Call(c, transfer{in.Order, in.Program.ID, in.Program.Cents})
	})
)

func main() {
	functions["plain"] = pawl.NewDurable("plain", interpret)
	functions["async"] = pawl.NewDurable("async", interpret)
	functions["timed"] = pawl.NewDurable("timed", interpret, pawl.TimeLimit(time.Hour))
	functions["classic"] = pawl.NewFunction("classic", interpret, pawl.StrictFunction())
	spend = pawl.NewMethod(pawl.NewEntity[till]("Till"), "spend", func(c *pawl.Context, state *till, in input) (output, error) {
		state.Count++
		return interpret(c, in)
	}, pawl.Rules("0.6"))
	opts := []pawl.WorkerOption{pawl.WithConcurrency(1000), pawl.WithLeaseTime(20 * time.Second), pawl.WithKeepTime(100 * time.Millisecond)}
	if os.Getenv("LEDGER_EAGER") == "true" {
		opts = append(opts, pawl.WithEagerReplay())
	}
	log.Fatal(pawl.Serve(context.Background(), opts...))
}

func bankStep(name string, opts ...pawl.StepOption) *pawl.Step[transfer, receipt] {
	return pawl.NewStep(name, func(ctx context.Context, in transfer) (receipt, error) { return callBank(ctx, name, in, "") }, opts...)
}

func sendLink(ctx context.Context, in invitation) (receipt, error) {
	url, err := in.Handle.URL(ctx)
	if err != nil {
		return receipt{}, err
	}
	return callBank(ctx, "link", transfer{Order: in.Order, Item: in.Item}, url)
}

func callBank(ctx context.Context, step string, in transfer, url string) (receipt, error) {
	a, _ := pawl.AttemptOf(ctx)
	body, err := json.Marshal(struct {
		transfer
		Step, Key, CompensatedKey, Execution, Task, Ref, URL string
	}{in, step, a.IdempotencyKey, a.CompensatedKey, a.Execution, a.Task, a.Ref, url})
	if err != nil {
		return receipt{}, err
	}
	resp, err := http.Post("http://"+os.Getenv("LEDGER_BANK"), "application/json", bytes.NewReader(body))
	if err != nil {
		return receipt{}, err
	}
	defer resp.Body.Close()
	var reply struct {
		receipt
		Error string
	}
	err = json.NewDecoder(resp.Body).Decode(&reply)
	switch reply.Error {
	case "":
		return reply.receipt, err
	case "bug":
		panic("the step has a bug")
	case "unusable":
		return receipt{math.NaN()}, nil
	case "decline":
		return receipt{}, pawl.Terminal(errors.New("declined"))
	case "throttle":
		return receipt{}, pawl.RetryAfter(errors.New("throttled"), 10*time.Second)
	}
	return receipt{}, errors.New("unavailable")
}
