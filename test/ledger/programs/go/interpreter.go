package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	pawl "github.com/pawlhq/pawl/sdk"
)

type node struct {
	Op, ID, Kind, Step, Undo, Key string
	Form, N, Limit                int
	UUID, Inline                  bool
	Body                          []*node
}

type value struct {
	Receipt   int     `json:"receipt,omitempty"`
	Branch    int     `json:"branch,omitempty"`
	Abandoned bool    `json:"abandoned,omitempty"`
	Parts     []value `json:"parts,omitempty"`
	Unusable  float64 `json:"unusable,omitempty"` // NaN cannot be stored
}

type branch = func(*pawl.Context) (value, error)

type scope struct {
	c                    *pawl.Context
	code                 *code
	order, suffix, nonce string
	path                 string // identifies the iteration, also in an equal loop
	collected            *int   // counts the errors that fail the function at its end
	refunds              *[]transfer
	ask                  *pawl.Request[ticket, value] // nil in a method
}

func (s scope) eval(n *node) (value, error) {
	switch n.Op {
	case "pay":
		return s.pay(n)
	case "sleep":
		return value{}, pawl.Sleep(s.c, time.Duration(n.N)*time.Millisecond)
	case "wait":
		return pawl.NewSignal[value](n.ID).Wait(s.c)
	case "seq", "loop":
		return s.inOrder(s.branches(n))
	case "all", "each":
		return s.parallel(n.Form, n.Limit, s.branches(n))
	case "race", "select":
		return s.race(n)
	case "handle":
		return s.handle(n)
	case "repeat":
		return s.repeat(n)
	case "reject":
		return value{}, pawl.Terminal(errors.New("rejected"))
	case "if":
		return s.choose(n, pawl.Random(s.c) < 0.5)
	case "since":
		return s.choose(n, pawl.Since(s.c, n.ID))
	case "try":
		return s.try(n)
	case "catch":
		v, err := s.inOrder(s.branches(n))
		if n.Kind == "failed" && errors.Is(err, pawl.ErrStepFailed) || n.Kind == "canceled" && errors.Is(err, pawl.ErrCanceled) {
			return value{Abandoned: true}, nil
		}
		return v, err
	case "request":
		return s.request(n)
	case "callback":
		return s.callback(n)
	case "child", "method":
		return s.delegate(n)
	}
	return value{}, fmt.Errorf("cannot execute %s", n.Op)
}

// delegate runs a block in a child or a method, and registers its refunds.
func (s scope) delegate(n *node) (value, error) {
	child := pawl.RemoteFunction[input, output](s.code.Child)
	call := child.Call
	if n.Op == "method" {
		call = pawl.RemoteMethod[input, output](wallet, "spend").On(s.order).Call
	} else if n.Key != "" {
		call = child.WithKey(s.order + n.Key + s.suffix).Call
	}
	out, err := call(s.c, input{Order: s.order, Program: n.Body[0], Suffix: s.suffix})
	for _, t := range out.Refunds {
		pawl.Compensate(s.c, refund, t)
	}
	*s.refunds = append(*s.refunds, out.Refunds...)
	return value{Receipt: out.Count, Parts: []value{out.Value}}, err
}

func (s scope) pay(n *node) (value, error) {
	t := transfer{Order: s.order, Item: n.ID + s.suffix, Amount: n.N, Nonce: s.nonce}
	if n.UUID {
		t.Nonce = pawl.UUID(s.c)
	}
	if n.Undo == "before" {
		pawl.Compensate(s.c, refund, t)
	}
	v, err := s.callStep(n, t)
	if err != nil {
		return v, err
	}
	if t.Receipt = v.Receipt; n.Undo == "after" {
		pawl.Compensate(s.c, refund, t)
	}
	if n.Undo != "" {
		*s.refunds = append(*s.refunds, t)
	}
	return v, nil
}

func (s scope) callStep(n *node, t transfer) (value, error) {
	if !n.Inline {
		step := steps[n.Step]
		if s.code.Keys {
			step = step.WithKey(n.ID + s.path)
		}
		return step.Call(s.c, t)
	}
	step := inlineSteps[n.Step]
	if s.code.Keys {
		step = step.WithKey(n.ID + s.path)
	}
	return step.Call(s.c, t, func(ctx context.Context) (value, error) { return callBank(ctx, n.Step, t, "") })
}

// branches returns the iterations of a loop, or the blocks of another statement.
func (s scope) branches(n *node) (list []branch) {
	if n.Op != "loop" && n.Op != "each" {
		for _, child := range n.Body {
			list = append(list, func(*pawl.Context) (value, error) { return s.eval(child) })
		}
		return list
	}
	for i := range n.N {
		inner := s
		inner.path += fmt.Sprint("_", i)
		if n.Kind != "equal" {
			inner.suffix += fmt.Sprint("_", i)
		}
		list = append(list, func(*pawl.Context) (value, error) { return inner.eval(n.Body[0]) })
	}
	return list
}

func (s scope) inOrder(branches []branch) (v value, err error) {
	for _, b := range branches {
		part, err := b(s.c)
		if err != nil {
			return v, err
		}
		v.Parts = append(v.Parts, part)
	}
	return v, nil
}

func (s scope) parallel(form, limit int, branches []branch) (value, error) {
	if form%3 == 0 {
		parts, err := pawl.Each(s.c, branches, limit, func(c *pawl.Context, b branch) (value, error) { return b(c) })
		return value{Parts: parts}, err
	}
	for i := form%3 - 1; i < len(branches); i++ { // The last form runs the first block in the current branch.
		future := pawl.Spawn(s.c, branches[i])
		branches[i] = func(*pawl.Context) (value, error) { return future.Get() }
	}
	return s.inOrder(branches)
}

func (s scope) race(n *node) (value, error) {
	limit := time.Duration(n.N) * time.Millisecond
	body := func(*pawl.Context) (value, error) { return s.inOrder(s.branches(n)) }
	if n.Op == "race" {
		_, v, err := pawl.Race(s.c, body, func(c *pawl.Context) (value, error) { return value{Abandoned: true}, pawl.Sleep(c, limit) })
		return v, err
	}
	work, timer := pawl.Spawn(s.c, body), pawl.After(s.c, limit)
	if pawl.Select(s.c, work, timer) == 0 {
		return work.Get()
	}
	_, err := timer.Get()
	return value{Abandoned: true}, err
}

func (s scope) choose(n *node, second bool) (value, error) {
	i := 0
	if second {
		i = 1
	}
	v, err := s.eval(n.Body[i])
	return value{Branch: i, Parts: []value{v}}, err
}

func (s scope) try(n *node) (v value, err error) {
	defer pawl.Shield(s.c, func() {
		cleanup, cleanupErr := s.eval(n.Body[1])
		v.Parts, err = append(v.Parts, cleanup), cmp.Or(cleanupErr, err)
	})
	return s.inOrder(s.branches(n)[:1])
}
