package workload

import (
	"context"
	"errors"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	pawl "github.com/pawlhq/pawl/sdk"
)

// This file has the requests, entities and callbacks of the pressure workload.

// callbackPaths maps an execution's id to the path of its first callback URL. The cluster does not store the tokens.
var callbackPaths sync.Map

// paddedState is the state of pressureStore.
type paddedState struct {
	N   int64  `json:"n"`
	Pad string `json:"pad"`
}

func handleInteractions(w *pawl.Worker) {
	ask := pawl.NewRequest[numbered, numbered](pressureDesk, "ask")
	w.Add(pawl.NewFunction(pressureDesk, func(c *pawl.Context, _ struct{}) (answered int, err error) {
		for _, err = pawl.WaitFor[struct{}](c, "gate"); err == nil; answered++ {
			var r *pawl.Received[numbered, numbered]
			if r, err = ask.Wait(c, pawl.Timeout(time.Second)); errors.Is(err, pawl.ErrTimedOut) { // The inbox is empty.
				return answered, nil
			} else if err == nil {
				r.Reply(c, r.Value)
			}
		}
		return answered, err
	}))
	w.Add(pawl.NewMethod(pawl.NewEntity[paddedState](pressureStore), "put", func(_ *pawl.Context, s *paddedState, in paddedState) (int64, error) {
		*s = in
		return in.N, nil
	}))
	link := pawl.NewStep("pressure_link", func(ctx context.Context, h pawl.CallbackHandle) (struct{}, error) {
		url, err := h.URL(ctx)
		if a, _ := pawl.AttemptOf(ctx); err == nil {
			callbackPaths.LoadOrStore(a.Execution, url[strings.LastIndex(url, "/callbacks/"):])
		}
		return struct{}{}, err
	})
	w.Add(link, pawl.NewFunction(pressureHook, func(c *pawl.Context, _ struct{}) (struct{}, error) {
		first := pawl.NewCallback[any](c)
		link.Must(c, first.Handle)
		first.Must()
		return link.Call(c, pawl.NewCallback[any](c).Handle) // This URL is issued while memory is short.
	}))
}

func (f *flood) registerInteractions(ctx context.Context) error {
	for _, req := range []*apiv1.RegisterFunctionRequest{
		{Name: pressureDesk, Version: 1, Requests: []*apiv1.RequestDeclaration{{Name: "ask"}}},
		{Name: pressureStore + ".put", Version: 1, Entity: pressureStore},
		{Name: pressureHook, Version: 1},
	} {
		if _, err := f.Functions().Register(ctx, req); err != nil {
			return err
		}
	}
	return nil
}

// callbackPath waits until an execution of pressureHook has a callback URL.
func callbackPath(ctx context.Context, id string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, endWithin)
	defer cancel()
	for Pause(ctx, 20*time.Millisecond) == nil {
		if path, ok := callbackPaths.Load(id); ok {
			return path.(string), nil
		}
	}
	return "", errors.New("execution " + id + " has no callback URL")
}

// callBack completes a callback unless the cluster has acknowledged a POST to it, which must then suffice.
func (f *flood) callBack(ctx context.Context, id string) error {
	path, err := callbackPath(ctx, id)
	if err != nil || slices.Contains(f.calledBack, id) {
		return err
	}
	return despiteOverload(ctx, func() error { return f.post(ctx, path, "{}").err() })
}

// removeEntity records whether an entity has its acknowledged state, and deletes it.
func (f *flood) removeEntity(ctx context.Context, key string) error {
	return f.op(Op{Do: doRemove, Node: pressureStore, Value: key}, func(o *Op) error {
		state, err := pawl.NewEntity[paddedState](pressureStore).State(ctx, f.Client, key)
		if err != nil {
			return err
		}
		if strconv.FormatInt(state.N, 10) != key || state.Pad == "" {
			o.Code = "not_found"
		}
		_, err = f.Entities().Delete(ctx, &apiv1.DeleteEntityRequest{Type: pressureStore, Key: key})
		return err
	})
}
