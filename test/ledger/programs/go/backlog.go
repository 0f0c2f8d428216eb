package main

import (
	"fmt"
	"time"

	pawl "github.com/pawlhq/pawl/sdk"
)

type backlog struct {
	Order       string
	Form, Count int
	Sources     []source
}

// source is one name for which the function waits.
type source struct {
	Name                  string
	Request, Stays, Timed bool
	Handler               *node
}

type message struct {
	Number, Source int
}

// delivery is a signal, or a request that needs a reply.
type delivery struct {
	message
	request *pawl.Received[message, ticket]
}

// openWait hides the result type of a future.
type openWait struct {
	future pawl.Awaitable
	get    func() (delivery, error)
	cancel func()
}

// inbox holds the requests of a function by name.
type inbox map[string]*pawl.Request[message, ticket]

const (
	formSelect = iota
	formSelectAndCancel
	formRace
	formSpawn
	waitForms
)

func declareInboxes() (list []pawl.Declaration) {
	for function, opts := range map[string][]pawl.FunctionOption{"inbox": nil, "strict_inbox": {pawl.StrictFunction()}} {
		requests := inbox{}
		for _, name := range []string{"a", "b", "c"} {
			requests[name] = pawl.NewRequest[message, ticket](function, name)
		}
		list = append(list, pawl.NewFunction(function, requests.consume, opts...))
	}
	return list
}

func (b inbox) consume(c *pawl.Context, in backlog) (numbers []int, err error) {
	waits := make([]*openWait, len(in.Sources))
	for range in.Count {
		d, err := b.next(c, in, waits)
		if err != nil {
			return nil, err
		}
		for i, s := range in.Sources {
			if i != d.Source && !s.Stays && in.Form%waitForms == formSelectAndCancel {
				waits[i].cancel()
			}
			if i == d.Source || !s.Stays {
				waits[i] = nil
			}
		}
		if _, err := runBlock(c, in.Order, fmt.Sprint("_", d.Number), in.Sources[d.Source].Handler); err != nil {
			return nil, err
		}
		if numbers = append(numbers, d.Number); d.request != nil {
			d.request.Reply(c, ticket{d.Number})
		}
	}
	return numbers, nil
}

// next opens the missing waits, and returns the message of the winner.
func (b inbox) next(c *pawl.Context, in backlog, waits []*openWait) (delivery, error) {
	var futures []pawl.Awaitable
	var branches []func(*pawl.Context) (delivery, error)
	form := in.Form % waitForms
	for i, s := range in.Sources {
		wait := func(c *pawl.Context) (delivery, error) { return b.open(c, s).get() }
		switch {
		case waits[i] != nil:
		case form == formRace && !s.Stays:
			branches = append(branches, wait)
			continue
		case form == formSpawn && s.Stays:
			f := pawl.Spawn(c, wait)
			waits[i] = &openWait{f, f.Get, f.Cancel}
		default:
			waits[i] = b.open(c, s)
		}
		futures = append(futures, waits[i].future)
		branches = append(branches, func(*pawl.Context) (delivery, error) { return waits[i].get() })
	}
	if form == formRace {
		_, d, err := pawl.Race(c, branches...)
		return d, err
	}
	return waits[pawl.Select(c, futures...)].get()
}

func (b inbox) open(c *pawl.Context, s source) *openWait {
	var opts []pawl.WaitOption
	if s.Timed {
		opts = append(opts, pawl.Timeout(time.Hour))
	}
	if !s.Request {
		f := pawl.Receive[message](c, s.Name, opts...)
		return &openWait{f, func() (delivery, error) {
			m, err := f.Get()
			return delivery{message: m}, err
		}, f.Cancel}
	}
	f := b[s.Name].Receive(c, opts...)
	return &openWait{f, func() (delivery, error) {
		r, err := f.Get()
		if err != nil {
			return delivery{}, err
		}
		return delivery{r.Value, r}, nil
	}, f.Cancel}
}
