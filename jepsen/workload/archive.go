package workload

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"connectrpc.com/connect"

	"github.com/pawlhq/pawl/internal/apistub"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/proto/gen/pawl/api/v1/apiv1client"
	pawl "github.com/pawlhq/pawl/sdk"
)

// HistoryKind names the workload that tests archived executions. It expects a cluster that archives
// an execution ArchiveAfter its end.
const (
	HistoryKind  = "history"
	ArchiveAfter = time.Second
)

// The definitions of the history workload.
const (
	keyedDefinition    = "chaos_history"
	expiringDefinition = "chaos_history_expiring"
	handledDefinition  = "chaos_history_handled"
)

// The operations of the history workload, besides doKeyed and doPublish.
const (
	doTerminate  = "terminate"   // Value is the reason
	doRevive     = "revive"      // a retry or a restart
	doDelete     = "delete"      // the execution is deleted
	doLoad       = "load"        // Value is the result of describe, or notFound
	doList       = "list"        // Of is a group of keys, Value the sorted ids of its executions
	doSetRule    = "set-rule"    // executions of expiringDefinition may expire from now on
	doRemoveRule = "remove-rule" // and no more expire after this
)

const (
	notFound = "not found"
	// groupSize is the number of keys that share a correlation id. One search lists them.
	groupSize = 6
	// activeKeys is the number of its newest keys that a client keeps using.
	activeKeys = 60
	// Keyed starts are repeated from raceFrom to raceUntil after the end of their execution, with
	// racePause between them, so that some are in flight when it is archived.
	raceFrom  = ArchiveAfter * 9 / 10
	raceUntil = ArchiveAfter * 13 / 10
	racePause = 5 * time.Millisecond
	// visitPause is the time between two operations on archived executions, and between two attempts.
	visitPause = 80 * time.Millisecond
)

// archived is the history workload. Each key belongs to one client, so the operations on a key
// are sequential and the ledger knows the result that each must have.
var archived = kind{
	name: HistoryKind, about: "repeat keyed starts while executions are archived; delete, retry and expire them",
	documents: []string{
		`{"name":"` + keyedDefinition + `","version":1,"ownerEmail":"chaos@example.com","schemaVersion":2,"tasks":[
		{"name":"hold","taskReferenceName":"hold","type":"WAIT","inputParameters":{}}]}`,
		`{"name":"` + expiringDefinition + `","version":1,"ownerEmail":"chaos@example.com","schemaVersion":2,"tasks":[
		{"name":"hold","taskReferenceName":"hold","type":"WAIT","inputParameters":{}}]}`,
		`{"name":"` + handledDefinition + `","version":1,"ownerEmail":"chaos@example.com","schemaVersion":2,"tasks":[
		{"name":"note","taskReferenceName":"note","type":"SET_VARIABLE","inputParameters":{"done":true}}]}`},
	clients: 6,
	begin: func(ctx context.Context, c *client) error {
		_, err := c.Events().PutHandler(ctx, &apiv1.PutHandlerRequest{Source: `{"name":"chaos_history_handler","event":"conductor:chaos_history",
			"active":true,"actions":[{"action":"start_workflow","start_workflow":{"name":"` + handledDefinition + `",
			"idempotencyKey":"${key}","idempotencyStrategy":"RETURN_EXISTING"}}]}`})
		return err
	},
	turn: func(ctx context.Context, c *client) error {
		if c.owner == nil {
			c.owner = &keyOwner{client: c}
		}
		switch c.index {
		case 0:
			c.owner.changeRetention(ctx)
		case 1:
			c.owner.publishTwice(ctx)
		default:
			c.owner.useKeys(ctx)
		}
		return ctx.Err() // the checkers report every other error
	},
	finish: listEveryNode,
	checks: archiveChecks,
}

// keyOwner is a client of the history workload with the keys that it uses.
type keyOwner struct {
	*client
	node    int // the index of the node that it calls next
	keys    []*ownedKey
	created int    // the number of keys so far
	group   string // of the newest key
}

// ownedKey is an idempotency key and the execution that holds it.
type ownedKey struct {
	definition string
	name       string // "GROUP/NUMBER"
	holder     string // empty after a deletion
	ended      time.Time
	// inDoubt is set once a start has had no answer. That start may still arrive, so the key is
	// never freed.
	inDoubt bool
}

func groupOf(key string) string {
	group, _, _ := strings.Cut(key, "/")
	return group
}

func (w *keyOwner) newKey(definition string) *ownedKey {
	if w.created%groupSize == 0 {
		w.group = fmt.Sprint(definition, "-", w.number())
	}
	w.created++
	k := &ownedKey{definition: definition, name: fmt.Sprint(w.group, "/", w.created)}
	w.keys = append(w.keys[max(0, len(w.keys)-activeKeys+1):], k)
	return k
}

// useKeys starts an execution, works on older ones until it is due to be archived, and then
// repeats its start.
func (w *keyOwner) useKeys(ctx context.Context) {
	k := w.newKey(keyedDefinition)
	if !w.startKey(ctx, k) {
		return
	}
	if w.created%groupSize == 1 && w.delete(ctx, k) && !w.startKey(ctx, k) { // some are deleted before they are archived
		return
	}
	for time.Since(k.ended) < raceFrom && len(w.keys) > 0 && Pause(ctx, visitPause) == nil {
		if old := w.keys[w.random.IntN(len(w.keys))]; time.Since(old.ended) > raceUntil {
			w.visit(ctx, old)
		}
	}
	for time.Since(k.ended) < raceUntil && slices.Contains(w.keys, k) && Pause(ctx, racePause) == nil {
		w.startKey(ctx, k)
	}
}

// visit runs a random operation on a key whose execution was archived or deleted.
func (w *keyOwner) visit(ctx context.Context, k *ownedKey) {
	e := pawl.Definition[any, any]{}.Execution(w.Client, k.holder)
	switch dice := w.random.IntN(12); {
	case dice < 2:
		w.startKey(ctx, k)
	case dice < 6 || k.holder == "":
		w.list(ctx, groupOf(k.name))
	case dice < 8:
		w.load(ctx, k.holder)
	case dice < 10:
		revive := []func(context.Context, ...pawl.VerbOption) error{e.Retry, e.Restart}[dice%2]
		if w.change(ctx, k, Op{Do: doRevive}, func() error { return revive(ctx) }) {
			w.terminate(ctx, k)
		}
	default:
		w.delete(ctx, k)
	}
}

// delete deletes the holder of a key unless the key is in doubt, and reports whether it did.
func (w *keyOwner) delete(ctx context.Context, k *ownedKey) bool {
	e := pawl.Definition[any, any]{}.Execution(w.Client, k.holder)
	if k.inDoubt || !w.change(ctx, k, Op{Do: doDelete}, func() error { return e.Delete(ctx) }) {
		return false
	}
	k.holder = ""
	w.load(ctx, e.ID)
	return true
}

// startKey sends a keyed start to one node, and terminates the execution if it is a new one.
func (w *keyOwner) startKey(ctx context.Context, k *ownedKey) bool {
	before := k.holder
	answered := w.callNode(ctx, Op{Do: doKeyed, Value: k.name}, func(ctx context.Context, node apiv1client.ExecutionServiceClient, o *Op) error {
		res, err := node.Start(ctx, &apiv1.StartExecutionRequest{Name: k.definition, Input: "{}", Key: k.name,
			Strategy: apiv1.StartExecutionRequest_RETURN_EXISTING, Correlation: groupOf(k.name)})
		if err != nil {
			k.inDoubt = k.inDoubt || !definite(err)
			return err
		}
		o.Of, k.holder = res.ExecutionId, res.ExecutionId
		return nil
	})
	return answered && (k.holder == before || w.terminate(ctx, k))
}

// terminate ends the holder of a key with a unique reason, which distinguishes this end from earlier ones.
func (w *keyOwner) terminate(ctx context.Context, k *ownedKey) bool {
	reason := fmt.Sprint("end ", w.number())
	done := w.change(ctx, k, Op{Do: doTerminate, Value: reason}, func() error {
		return pawl.Definition[any, any]{}.Execution(w.Client, k.holder).Terminate(ctx, reason)
	})
	k.ended = time.Now()
	return done
}

// load reads an execution from a random node, and reports whether the node answered that it does not exist.
func (w *keyOwner) load(ctx context.Context, id string) (gone bool) {
	w.node = w.random.IntN(len(w.run.Addresses))
	w.callNode(ctx, Op{Do: doLoad, Of: id}, func(ctx context.Context, node apiv1client.ExecutionServiceClient, o *Op) error {
		res, err := node.Get(ctx, &apiv1.GetExecutionRequest{ExecutionId: id})
		if gone = connect.CodeOf(err) == connect.CodeNotFound; gone {
			o.Value = notFound
			return nil
		}
		if err == nil {
			o.Value = describe(res.Execution)
		}
		return err
	})
	return gone
}

// list searches a random node for the executions of a group of keys.
func (w *keyOwner) list(ctx context.Context, group string) {
	w.node = w.random.IntN(len(w.run.Addresses))
	w.callNode(ctx, Op{Do: doList, Of: group}, func(ctx context.Context, node apiv1client.ExecutionServiceClient, o *Op) error {
		found, _, err := listAll(ctx, node, &apiv1.ListExecutionsRequest{Correlation: group})
		var ids []string
		for _, e := range found {
			ids = append(ids, e.ID)
		}
		slices.Sort(ids)
		o.Value = strings.Join(ids, " ")
		return err
	})
}

// changeRetention sets a rule that expires archived executions, removes it, and finds out which are left.
func (w *keyOwner) changeRetention(ctx context.Context) {
	for range groupSize / 2 {
		if k := w.newKey(expiringDefinition); w.startKey(ctx, k) && k.inDoubt {
			w.run.note(Op{Kind: HistoryKind, Do: doAbandon, Of: groupOf(k.name)}) // the late start may find the key expired
		}
	}
	if Pause(ctx, raceUntil) != nil {
		return
	}
	rule := &apiv1.RetentionRule{Definition: expiringDefinition, AgeSeconds: 1 + w.random.Int64N(3)}
	if w.random.IntN(2) == 0 {
		rule.AgeSeconds, rule.Number = 0, 1+w.random.Uint64N(groupSize)
	}
	_ = w.attempt(Op{Do: doSetRule}, func(*Op) error { // the checkers allow for every outcome
		_, err := w.Retention().Set(ctx, &apiv1.SetRetentionRequest{Rule: rule})
		return err
	})
	for removed := false; !removed && Pause(ctx, visitPause) == nil; {
		removed = w.attempt(Op{Do: doRemoveRule}, func(*Op) error {
			_, err := w.Retention().Remove(ctx, &apiv1.RemoveRetentionRequest{Definition: expiringDefinition})
			if errors.Is(err, pawl.ErrNotFound) {
				return nil
			}
			return err
		}) == nil
	}
	w.keys = slices.DeleteFunc(w.keys, func(k *ownedKey) bool { return w.load(ctx, k.holder) })
}

// publishTwice publishes messages with one key to an event handler, before, while and after the
// execution that the handler started is archived.
func (w *keyOwner) publishTwice(ctx context.Context) {
	publish := func(k *ownedKey) {
		_ = w.attempt(Op{Do: doPublish, Value: k.name}, func(*Op) error { // the checkers allow for every outcome
			_, err := w.Events().Publish(ctx, &apiv1.PublishRequest{Event: "conductor:chaos_history", Payload: `{"key":"` + k.name + `"}`})
			return err
		})
	}
	k := w.newKey(handledDefinition)
	publish(k)
	began := time.Now()
	publish(w.keys[w.random.IntN(len(w.keys))])
	for err := Pause(ctx, raceFrom); err == nil && time.Since(began) < raceUntil; err = Pause(ctx, 4*racePause) {
		publish(k)
	}
}

// callNode repeats a call that is safe to repeat, on one node after another, until a node answers
// or ctx ends. It reports whether a node answered.
func (w *keyOwner) callNode(ctx context.Context, o Op, call func(context.Context, apiv1client.ExecutionServiceClient, *Op) error) bool {
	for {
		err := w.attempt(o, func(o *Op) error {
			ctx, cancel := context.WithTimeout(ctx, readWithin)
			defer cancel()
			o.Node = w.run.Addresses[w.node]
			return call(ctx, apistub.NewExecutionServiceClient(w.run.HTTP, "http://"+o.Node), o)
		})
		if err == nil {
			return true
		}
		w.node = (w.node + 1) % len(w.run.Addresses)
		if Pause(ctx, visitPause) != nil {
			return false
		}
	}
}

// change changes the holder of a key through the SDK, which retries with one request id. If the
// change fails, the client stops using the group of the key.
func (w *keyOwner) change(ctx context.Context, k *ownedKey, o Op, call func() error) bool {
	o.Of = k.holder
	for {
		err := w.attempt(o, func(*Op) error { return call() })
		if err == nil {
			return true
		}
		if !definite(err) || !errors.Is(err, pawl.ErrOverloaded) || Pause(ctx, visitPause) != nil {
			break
		}
	}
	group := groupOf(k.name)
	w.run.note(Op{Kind: HistoryKind, Do: doAbandon, Of: group})
	w.keys = slices.DeleteFunc(w.keys, func(other *ownedKey) bool { return groupOf(other.name) == group })
	return false
}

// attempt records an operation with the code of its error.
func (w *keyOwner) attempt(o Op, call func(*Op) error) error {
	return w.op(o, func(o *Op) error {
		err := call(o)
		o.Code = errorCode(err)
		return err
	})
}
