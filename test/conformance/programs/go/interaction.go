package main

import (
	"bytes"
	"context"
	"encoding/json"
	"log"
	"net/http"
	"sync"
	"time"

	pawl "github.com/pawlhq/pawl/sdk"
)

// requestSet holds the requests of one function.
type requestSet struct {
	ask    *pawl.Request[any, any]
	notify *pawl.Request[any, pawl.NoReply]
	typed  *pawl.Request[sample, any]
}

// itemList is the part of an entity's state that both variants have.
type itemList struct {
	Items []any `json:"items"`
}

func (l *itemList) add(item any) int {
	l.Items = append(l.Items, item)
	return len(l.Items)
}

type labelState struct {
	itemList
	Label string `json:"label"`
}

type levelState struct {
	itemList
	Level int `json:"level"`
}

type entityState interface{ add(item any) int }

// responder is a received request with any payload type.
type responder interface {
	Reply(*pawl.Context, any)
	Reject(*pawl.Context, error)
}

type callOptions struct {
	ID, To, Key, Mode, Compensation string
	Start                           json.RawMessage
	Delay                           int
}

var (
	requests = map[string]requestSet{}
	methods  = map[string]*pawl.Method[functionInput, any]{}
	client   = sync.OnceValue(func() *pawl.Client {
		c, err := pawl.Dial(context.Background())
		if err != nil {
			log.Fatal(err)
		}
		return c
	})
)

func declareRequests(function string) {
	requests[function] = requestSet{
		ask:    pawl.NewRequest[any, any](function, "ask", pawl.Starts()),
		notify: pawl.NewRequest[any, pawl.NoReply](function, "notify", pawl.Starts()),
		typed:  pawl.NewRequest[sample, any](function, "typed"),
	}
}

func declareEntities() {
	for _, e := range config.Entities {
		if empty := (itemList{[]any{}}); e.Variant == 0 {
			declareEntity(e.Name, labelState{empty, "none"})
		} else {
			declareEntity(e.Name, levelState{empty, 7})
		}
	}
}

func declareEntity[S any](name string, initial S) {
	entity := pawl.NewEntity(name, pawl.InitialState(initial))
	var opts []pawl.FunctionOption
	if config.ForwardOnly {
		opts = append(opts, pawl.Rules("0.6"))
	}
	for variant, method := range []string{"change", "revert"} {
		methods[name+"."+method] = pawl.NewMethod(entity, method, func(c *pawl.Context, state *S, in functionInput) (any, error) {
			run := &functionRun{variant: variant, futures: map[string]*pawl.Future[any]{}, state: any(state).(entityState)}
			return scope{ctx: c, test: in.Test, run: run}.eval(in.Script)
		}, opts...)
	}
}

// callWithOptions runs an operation that has options, in a function or with the client.
func (s scope) callWithOptions(op string, o operands) (any, error) {
	opts, last := convert[callOptions](o[len(o)-2]), o[len(o)-1]
	switch op {
	case "call":
		t := pawl.RemoteFunction[functionInput, any](o.text(0)).WithKey(opts.Key)
		if opts.Compensation != "" {
			t = t.CompensatedBy(pawl.RemoteFunction[functionInput, any](opts.Compensation))
		}
		return callTarget(s, t, opts, functionInput{s.test, last})
	case "method":
		t := methods[o.text(0)+".change"].On(o.text(1))
		if opts.Compensation != "" {
			t = t.CompensatedBy(methods[o.text(0)+"."+opts.Compensation])
		}
		return callTarget(s, t, opts, functionInput{s.test, last})
	}
	payload, err := s.eval(last)
	switch {
	case err != nil:
		return nil, err
	case op == "send":
		return nil, s.send(o.text(0), pawl.NewSignal[any](o.text(1)), opts, payload)
	case o.text(1) == "ask":
		return sendRequest(s, requests[o.text(0)].ask, opts, payload)
	}
	reply, err := sendRequest(s, requests[o.text(0)].notify, opts, payload)
	if reply == (pawl.NoReply{}) {
		reply = nil
	}
	return reply, err
}

func sendRequest[Out any](s scope, r *pawl.Request[any, Out], opts callOptions, payload any) (any, error) {
	t := r.ToKey(opts.To)
	if opts.ID != "" {
		t = r.ToID(opts.ID)
	}
	if opts.Start != nil {
		t = t.OrStart(functionInput{s.test, opts.Start})
	}
	return callTarget(s, t, opts, payload)
}

func callTarget[In, Out any](s scope, t pawl.Target[In, Out], opts callOptions, in In) (any, error) {
	t = t.WithKey(opts.Key).WithDelay(time.Duration(opts.Delay) * time.Millisecond)
	switch c, inFunction := s.ctx.(*pawl.Context); {
	case !inFunction && opts.Mode == "detach":
		return idOf(t.Start(s.ctx, client(), in))
	case !inFunction:
		return t.Run(s.ctx, client(), in)
	case opts.Mode == "detach":
		return t.Detach(c, in)
	case opts.Mode == "compensate":
		t.Compensate(c, in)
		return nil, nil
	default:
		return t.Call(c, in)
	}
}

func (s scope) send(function string, signal *pawl.Signal[any], opts callOptions, payload any) (err error) {
	switch c, inFunction := s.ctx.(*pawl.Context); {
	case !inFunction:
		_, err = signal.SendWithKey(s.ctx, pawl.RemoteFunction[any, any](function).Execution(client(), opts.ID), opts.Key, payload)
	case opts.ID != "":
		_, err = signal.ToID(opts.ID).Send(c, payload)
	default:
		_, err = signal.ToKey(function, opts.To).Send(c, payload)
	}
	return err
}

// interact runs the remaining operations that also work outside a function.
func (s scope) interact(op string, o operands) (any, error) {
	switch op {
	case "try":
		return caught(s.eval(o[0]))
	case "call", "method", "request", "send":
		return s.callWithOptions(op, o)
	case "record":
		return nil, s.record(o.text(0), o.text(1))
	case "replay":
		return replay(s.ctx, o.text(0), convert[replayOptions](o[1])), nil
	case "find":
		return idOf(pawl.RemoteFunction[any, any](o.text(0)).Find(s.ctx, client(), o.text(1)))
	case "entity_items":
		state, err := pawl.NewEntity(o.text(0), pawl.InitialState(itemList{[]any{}})).State(s.ctx, client(), o.text(1))
		return state.Items, err
	case "step_domain":
		a, _ := pawl.AttemptOf(s.ctx)
		return a.StepDomain, nil
	case "publish":
		url, err := convert[pawl.CallbackHandle](o[0]).URL(s.ctx)
		if err != nil {
			return nil, err
		}
		resp, err := http.Post(config.Driver, "application/json", bytes.NewReader(encode(map[string]any{"test": s.test, "url": url})))
		if err != nil {
			return nil, err
		}
		return map[string]any{"url": url}, resp.Body.Close()
	}
	return s.interactInFunction(s.ctx.(*pawl.Context), op, o)
}

// interactInFunction runs an operation on a request, a callback, a domain or an entity's state.
func (s scope) interactInFunction(c *pawl.Context, op string, o operands) (any, error) {
	switch op {
	case "receive":
		switch set := requests[s.run.name]; o.text(0) {
		case "ask":
			return receive(s, c, set.ask, o)
		case "notify":
			return receive(s, c, set.notify, o)
		default:
			return receive(s, c, set.typed, o)
		}
	case "payload":
		return s.payload, nil
	case "reject":
		s.request.Reject(c, &pawl.Failure{Type: o.text(0), Message: o.text(1), Data: o[2]})
		return nil, nil
	case "callback":
		return awaitCallback[any](s, c, o)
	case "callback_sample":
		return awaitCallback[sample](s, c, o)
	case "handle":
		return s.handle, nil
	case "step_in":
		list, err := s.eval([]any{"list", o[1], o[2]})
		if err != nil {
			return nil, err
		}
		values := operands(list.([]any))
		return steps[o.text(0)].InDomain(values.text(0)).Call(c, stepInput{s.test, values[1]})
	case "field":
		return convert[map[string]any](s.run.state)[o.text(0)], nil
	case "entity_key":
		return pawl.EntityKey(c), nil
	case "delete_entity":
		pawl.DeleteEntity(c)
		return nil, nil
	}
	return s.call(c, op, o)
}

func receive[In, Out any](s scope, c *pawl.Context, r *pawl.Request[In, Out], o operands) (any, error) {
	received, err := r.Wait(c, o.timeout(1)...)
	if err != nil {
		return nil, err
	}
	s.payload = summarize(received.Value)
	s.request, _ = any(received).(responder)
	return s.eval(o[2])
}

func awaitCallback[T any](s scope, c *pawl.Context, o operands) (any, error) {
	callback := pawl.NewCallback[T](c, o.timeout(0)...)
	s.handle = callback.Handle
	if _, err := s.eval(o[1]); err != nil {
		return nil, err
	}
	payload, err := callback.Get()
	return summarize(payload), err
}

func (o operands) timeout(i int) []pawl.WaitOption {
	if o.number(i) == 0 {
		return nil
	}
	return []pawl.WaitOption{pawl.Timeout(o.duration(i))}
}

func summarize(payload any) any {
	if s, ok := payload.(sample); ok {
		return s.summary()
	}
	return payload
}

func idOf[Out any](e *pawl.Execution[Out], err error) (any, error) {
	if err != nil {
		return nil, err
	}
	return e.ID, nil
}

// convert decodes the JSON of value as a T.
func convert[T any](value any) (result T) {
	if err := json.Unmarshal(encode(value), &result); err != nil {
		panic(err)
	}
	return result
}
