package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"time"

	pawl "github.com/pawlhq/pawl/sdk"
)

const (
	finished, abandoned = 1, -1
	maxAttempts         = 3
	raceTime            = 10 * time.Second
	waitTimeout         = 20 * time.Minute
)

type node struct {
	Op, ID, Name, Key, Price string
	Raise, Undo, Greedy      bool
	Limit, Cents             int
	Body                     []*node
}

type input struct {
	Order   string         `json:"order"`
	Program *node          `json:"program"`
	Results map[string]int `json:"results"`
	Attempt int            `json:"attempt"`
}

type output struct {
	Results map[string]int `json:"results"`
}

type scope struct {
	input
	c          *pawl.Context
	deployment struct {
		Broken  string
		Unclear bool
	}
}

func interpret(c *pawl.Context, in input) (output, error) {
	s := &scope{input: in, c: c}
	// The file represents the deployed code, so every replay reads it again.
	text, err := os.ReadFile(filepath.Join(os.Getenv("LEDGER_CODE"), in.Order))
	if err = errors.Join(err, json.Unmarshal(text, &s.deployment)); err != nil {
		return output{}, err
	}
	return output{s.Results}, s.eval(in.Program)
}

func (s *scope) eval(n *node) (err error) {
	if n.ID == s.deployment.Broken {
		panic("the function has a bug")
	}
	switch n.Op {
	case "pay":
		return s.pay(n)
	case "child", "method", "detach":
		return s.delegate(n)
	case "seq":
		for i := 0; i < len(n.Body) && err == nil; i++ {
			err = s.eval(n.Body[i])
		}
	case "each":
		_, err = pawl.Each(s.c, n.Body, n.Limit, func(_ *pawl.Context, item *node) (int, error) { return finished, s.eval(item) })
	case "catch":
		s.Results[n.ID] = finished
		if err = s.eval(n.Body[0]); errors.Is(err, pawl.ErrStepFailed) || n.Greedy && errors.Is(err, pawl.ErrCanceled) {
			s.Results[n.ID], err = abandoned, nil
		}
	case "race":
		_, s.Results[n.ID], err = pawl.Race(s.c,
			func(*pawl.Context) (int, error) { return finished, s.eval(n.Body[0]) },
			func(c *pawl.Context) (int, error) { return abandoned, pawl.Sleep(c, raceTime) })
	case "loop", "dun":
		return s.repeat(n)
	case "wait":
		s.Results[n.ID], err = pawl.NewSignal[int]("ticket").Wait(s.c)
	case "signal":
		s.Results[n.ID], err = pawl.NewSignal[int]("signal").Wait(s.c, pawl.Timeout(waitTimeout))
	case "callback":
		return s.callback(n)
	case "read":
		var price receipt
		price, err = read.Call(s.c, transfer{Order: s.Order, Item: n.ID})
		s.Results[n.ID] = int(price.Number)
	case "sleep":
		return pawl.Sleep(s.c, time.Second)
	case "continue":
		return pawl.ContinueWith(input{s.Order, n.Body[0], s.Results, 0})
	case "reject":
		return pawl.Terminal(errors.New("rejected"))
	default:
		return fmt.Errorf("cannot execute %s", n.Op)
	}
	return err
}

func (s *scope) callback(n *node) error {
	answer := pawl.NewCallback[json.RawMessage](s.c, pawl.Timeout(waitTimeout))
	if _, err := link.Call(s.c, invitation{s.Order, n.Body[0].ID, answer.Handle}); err != nil {
		return err
	}
	body, err := answer.Get()
	if err != nil {
		return err
	}
	var r receipt
	err = json.Unmarshal(body, &r)
	s.Results[n.ID] = int(r.Number)
	return err
}

func (s *scope) repeat(n *node) error {
	for attempt := s.Attempt; attempt < maxAttempts; attempt++ {
		if err := s.eval(n.Body[0]); err != nil || s.Results[n.Body[0].ID] == finished {
			return err
		}
		if err := pawl.Sleep(s.c, time.Second); err != nil {
			return err
		}
		if n.Op == "dun" {
			return pawl.ContinueWith(input{s.Order, s.Program, s.Results, attempt + 1})
		}
	}
	return pawl.Terminal(errors.New("no attempt has succeeded"))
}

// withOptions applies the options of a statement to a step, a child or a method.
func withOptions[T interface {
	WithKey(string) T
	OnError(pawl.ErrorPolicy) T
}](target T, key string, raise bool) T {
	if key != "" {
		target = target.WithKey(key)
	}
	if raise {
		target = target.OnError(pawl.Raise)
	}
	return target
}

func (s *scope) pay(n *node) (err error) {
	t, key := transfer{s.Order, n.ID, cmp.Or(n.Cents, s.Results[n.Price])}, n.Key
	if s.deployment.Unclear {
		key = ""
	}
	if n.Undo {
		pawl.Compensate(s.c, refund, t)
	}
	var r receipt
	if n.Name == "inline" {
		r, err = withOptions(inline, key, n.Raise).Call(s.c, t, func(ctx context.Context) (receipt, error) { return callBank(ctx, n.Name, t, "") })
	} else {
		r, err = withOptions(steps[n.Name], key, n.Raise).Call(s.c, t)
	}
	if err == nil {
		s.Results[n.ID] = int(r.Number)
	}
	return err
}

func (s *scope) delegate(n *node) error {
	in, target, key := input{s.Order, n.Body[0], map[string]int{}, 0}, spend.On(s.Order), ""
	if n.Op == "child" {
		target = functions[n.Name].WithDelay(0)
	}
	if n.Key != "" {
		key = s.Order + n.Key
	}
	if target = withOptions(target, key, n.Raise); n.Undo {
		target = target.CompensatedBy(reverse)
	}
	if n.Op == "detach" {
		_, err := target.Detach(s.c, in)
		return err
	}
	out, err := target.Call(s.c, in)
	maps.Copy(s.Results, out.Results)
	if err == nil && key != "" && s.deployment.Unclear {
		pawl.Compensate(s.c, refund, transfer{s.Order, in.Program.ID, in.Program.Cents})
	}
	return err
}
