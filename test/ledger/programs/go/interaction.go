package main

import (
	"context"

	pawl "github.com/pawlhq/pawl/sdk"
)

// ticket is the payload of requests and callbacks.
type ticket struct {
	Receipt int `json:"receipt"`
}

type walletState struct {
	Count int `json:"count"`
}

type linkInput struct {
	Order  string              `json:"order"`
	Item   string              `json:"item"`
	Handle pawl.CallbackHandle `json:"handle"`
}

var wallet = pawl.NewEntity[walletState]("Wallet")

var link = pawl.NewStep("link", func(ctx context.Context, in linkInput) (value, error) {
	url, err := in.Handle.URL(ctx)
	if err != nil {
		return value{}, err
	}
	return callBank(ctx, "link", transfer{Order: in.Order, Item: in.Item}, url)
})

func spend(c *pawl.Context, state *walletState, in input) (output, error) {
	state.Count++
	out, err := interpret(c, in, nil)
	out.Count = state.Count
	return out, err
}

func (s scope) request(n *node) (value, error) {
	r, err := s.ask.Wait(s.c)
	if err != nil {
		return value{}, err
	}
	part, err := s.eval(n.Body[0])
	v := value{Receipt: r.Value.Receipt, Parts: []value{part}}
	if err == nil {
		r.Reply(s.c, v)
	}
	return v, err
}

func (s scope) callback(n *node) (value, error) {
	done := pawl.NewCallback[ticket](s.c)
	if _, err := link.Call(s.c, linkInput{s.order, n.ID + s.suffix, done.Handle}); err != nil {
		return value{}, err
	}
	t, err := done.Get()
	return value{Receipt: t.Receipt}, err
}
