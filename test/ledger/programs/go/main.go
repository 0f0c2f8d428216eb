// Command go interprets the programs of the ledger test with the Go SDK. test/ledger/README.md specifies the statements.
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
	"path/filepath"
	"time"

	pawl "github.com/pawlhq/pawl/sdk"
)

// transfer is the input of every step.
type transfer struct {
	Order   string `json:"order"`
	Item    string `json:"item"`
	Amount  int    `json:"amount"`
	Nonce   string `json:"nonce"`
	Receipt int    `json:"receipt"`
}

type input struct {
	Order string `json:"order"`
	Nonce string `json:"nonce,omitempty"`
	// Program and Suffix are set for a child.
	Program *node  `json:"program"`
	Suffix  string `json:"suffix"`
}

// code is the deployed program.
type code struct {
	Version int
	Program *node
	Keys    bool   // gives each payment a key
	Child   string // the function of a child
}

type output struct {
	Version int
	Value   value
	Count   int `json:"count,omitempty"` // set by a method
	// Refunds lets a parent undo a completed child.
	Refunds []transfer
}

var (
	refund = bankStep("refund")
	unbook = bankStep("unbook")
	steps  = map[string]*pawl.Step[transfer, value]{
		"pay":          bankStep("pay"),
		"alert":        bankStep("alert"),
		"once":         bankStep("once"),
		"park":         bankStep("park", pawl.Park(), pawl.Retries(0)),
		"park_by_type": bankStep("park_by_type"),
		"wire":         bankStep("wire", pawl.Strict()),
		"book":         bankStep("book", pawl.CompensatedBy(unbook)),
	}
	inlineSteps = map[string]*pawl.InlineStep[value]{
		"pay":  pawl.NewInlineStep[value]("pay_inline"),
		"wire": pawl.NewInlineStep[value]("wire_inline", pawl.Strict()),
		"book": pawl.NewInlineStep[value]("book_inline", pawl.CompensatedBy(unbook)),
	}
)

func main() {
	if os.Getenv("LEDGER_HOST") != "" {
		log.Fatal(host(context.Background()))
	}
	if os.Getenv("LEDGER_PROGRAM") == "foreign" {
		declare("foreign")
	} else {
		declareFunctions()
	}
	opts := []pawl.WorkerOption{pawl.WithConcurrency(1000), pawl.WithLeaseTime(6 * time.Second), pawl.WithKeepTime(100 * time.Millisecond)}
	if os.Getenv("LEDGER_EAGER") == "true" {
		opts = append(opts, pawl.WithEagerReplay())
	}
	log.Fatal(pawl.Serve(context.Background(), opts...))
}

func declareFunctions() {
	for prefix, opts := range map[string][]pawl.FunctionOption{"": nil, "strict_": {pawl.StrictFunction()}} {
		declare(prefix+"plain", opts...)
		declare(prefix+"timed", opts...)
		declare(prefix+"dropped", append(opts, pawl.Dropped("pay", "wire", "book", "pay_inline", "wire_inline", "book_inline"))...)
	}
	pawl.NewMethod(wallet, "spend", spend)
}

func declare(name string, opts ...pawl.FunctionOption) {
	ask := pawl.NewRequest[ticket, value](name, "ask")
	pawl.NewFunction(name, func(c *pawl.Context, in input) (output, error) { return interpret(c, in, ask) }, opts...)
}

func interpret(c *pawl.Context, in input, ask *pawl.Request[ticket, value]) (out output, err error) {
	s := scope{c: c, ask: ask, order: in.Order, suffix: in.Suffix, nonce: in.Nonce, refunds: &out.Refunds, collected: new(int)}
	// The file represents the deployed code, so every replay reads it again.
	text, err := os.ReadFile(filepath.Join(os.Getenv("LEDGER_CODE"), in.Order))
	if err = errors.Join(err, json.Unmarshal(text, &s.code)); err != nil {
		return out, err
	}
	if in.Program == nil {
		out.Version, in.Program = s.code.Version, s.code.Program
	}
	if out.Value, err = s.eval(in.Program); err == nil && *s.collected > 0 {
		err = pawl.Terminal(errors.New("some items have failed"))
	}
	return out, err
}

func bankStep(name string, opts ...pawl.StepOption) *pawl.Step[transfer, value] {
	return pawl.NewStep(name, func(ctx context.Context, in transfer) (value, error) { return callBank(ctx, name, in, "") }, opts...)
}

func callBank(ctx context.Context, name string, in transfer, url string) (value, error) {
	a, _ := pawl.AttemptOf(ctx)
	checkpoint, _, err := pawl.LastCheckpoint[string](ctx)
	if err != nil {
		return value{}, err
	}
	body, err := json.Marshal(struct {
		transfer
		Step, Key, CompensatedKey, Execution, Ref, Tenant, Checkpoint, URL, Program string
	}{in, name, a.IdempotencyKey, a.CompensatedKey, a.Execution, a.Ref, pawl.RequestContext(ctx)["tenant"], checkpoint, url, os.Getenv("LEDGER_PROGRAM")})
	if err != nil {
		return value{}, err
	}
	resp, err := http.Post("http://"+os.Getenv("LEDGER_BANK"), "application/json", bytes.NewReader(body))
	if err != nil {
		return value{}, err
	}
	defer resp.Body.Close()
	var reply struct {
		Receipt int
		Error   string
	}
	err = json.NewDecoder(resp.Body).Decode(&reply)
	switch reply.Error {
	case "unusable":
		return value{Unusable: math.NaN()}, nil
	case "terminal":
		err = pawl.Terminal(errors.New("declined"))
	case "temporary":
		err = errors.Join(errors.New("unavailable"), pawl.Checkpoint(ctx, a.IdempotencyKey))
	}
	return value{Receipt: reply.Receipt}, err
}
