package workload

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/anishathalye/porcupine"

	"github.com/pawlhq/pawl/internal/apistub"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	pawl "github.com/pawlhq/pawl/sdk"
)

const (
	doSet  = "set"
	doRead = "read"
)

const (
	hands   = 3  // clients that use one register at once
	touches = 12 // operations per client
	// readWithin is the timeout for a read from a node that may be unreachable. The checker ignores a read without a
	// response.
	readWithin = 2 * time.Second
)

// registers has several clients write and read a variable of one execution.
var registers = kind{
	name: "registers", about: "write and read execution variables from three concurrent clients on any node",
	promise: "Reads and writes of an execution are linearizable",
	documents: []string{`{"name":"chaos_register","version":1,"ownerEmail":"chaos@example.com","schemaVersion":2,"tasks":[
		{"name":"hold","taskReferenceName":"hold","type":"WAIT","inputParameters":{}}]}`},
	clients: 2,
	turn: func(ctx context.Context, c *client) error {
		e, err := c.start(ctx, "chaos_register", struct{}{})
		if err != nil {
			return err
		}
		var all sync.WaitGroup
		failed := make(chan error, hands)
		for range hands {
			random := rand.New(rand.NewPCG(c.random.Uint64(), 0))
			all.Go(func() { failed <- c.touch(ctx, e, random) })
		}
		all.Wait()
		for range hands {
			if err := <-failed; err != nil {
				return err
			}
		}
		if err := c.signal(ctx, e, "hold", nil); err != nil {
			return err
		}
		return c.end(ctx, e)
	},
	judge: func(h *History) Finding {
		var f Finding
		var ops []porcupine.Operation
		for _, o := range h.Ops {
			if o.Do != doSet && (o.Do != doRead || o.Outcome != Done) || o.Outcome == Refused {
				continue
			}
			back := o.To
			if o.Outcome == Unknown {
				back = math.MaxInt64 // the write may take effect at any later time
			}
			ops = append(ops, porcupine.Operation{Input: o, Call: o.From, Output: o.Value, Return: back})
		}
		f.Checked = len(ops)
		for _, part := range register.Partition(ops) {
			if illegal(part) {
				f.broken("execution %s: no order of its operations lets each read return the last write", part[0].Input.(Op).Of)
				if f.Trace == nil {
					f.Trace = minimalTrace(part)
				}
			}
		}
		return f
	},
	lie: func(h *History) bool {
		for i := range h.Ops {
			if o := &h.Ops[i]; o.Do == doRead && o.Outcome == Done {
				o.Value = "an injected false result"
				return true
			}
		}
		return false
	},
}

// lookFor is the timeout for the linearizability check of one execution.
const lookFor = 20 * time.Second

func illegal(ops []porcupine.Operation) bool {
	return porcupine.CheckOperationsTimeout(register, ops, lookFor) == porcupine.Illegal
}

// minimalTrace removes operations as long as the remainder is still not linearizable. It removes a write together
// with all reads of its value.
func minimalTrace(ops []porcupine.Operation) []Op {
	for i := 0; i < len(ops); {
		without := slices.Clone(ops)
		if o := ops[i].Input.(Op); o.Do == doSet {
			without = slices.DeleteFunc(without, func(x porcupine.Operation) bool { return x.Output == ops[i].Output })
		} else {
			without = slices.Delete(without, i, i+1)
		}
		if illegal(without) {
			ops = without
		} else {
			i++
		}
	}
	var out []Op
	for _, o := range ops {
		out = append(out, o.Input.(Op))
	}
	slices.SortFunc(out, func(a, b Op) int { return cmp.Compare(a.From, b.From) })
	return out
}

// register models the variable of each execution, which is initially empty.
var register = porcupine.Model{
	Partition: func(all []porcupine.Operation) [][]porcupine.Operation {
		by := map[string][]porcupine.Operation{}
		for _, o := range all {
			of := o.Input.(Op).Of
			by[of] = append(by[of], o)
		}
		return slices.Collect(maps.Values(by))
	},
	Init: func() any { return "" },
	Step: func(state, input, output any) (bool, any) {
		if input.(Op).Do == doSet {
			return true, output
		}
		return state == output, state
	},
}

// touch writes and reads the register of an execution several times.
func (c *client) touch(ctx context.Context, e *pawl.Execution[any], random *rand.Rand) error {
	for range touches {
		if random.IntN(2) == 0 {
			value := fmt.Sprint(c.number())
			if err := c.op(Op{Do: doSet, Of: e.ID, Value: value}, func(*Op) error {
				return e.SetVariables(ctx, map[string]string{"x": value})
			}); err != nil {
				return err
			}
		} else {
			node := c.run.Addresses[random.IntN(len(c.run.Addresses))]
			_ = c.op(Op{Do: doRead, Of: e.ID}, func(o *Op) (err error) { // a failed read proves nothing
				o.Value, err = c.readRegister(ctx, node, e.ID)
				return err
			})
		}
		if err := Pause(ctx, time.Duration(random.IntN(60))*time.Millisecond); err != nil {
			return err
		}
	}
	return nil
}

// readRegister reads the register from one node with the default consistency.
func (c *client) readRegister(ctx context.Context, node, id string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, readWithin)
	defer cancel()
	res, err := apistub.NewExecutionServiceClient(c.run.HTTP, "http://"+node).Get(ctx, &apiv1.GetExecutionRequest{ExecutionId: id})
	if err != nil {
		return "", err
	}
	var variables struct {
		X string `json:"x"`
	}
	err = json.Unmarshal([]byte(res.Execution.Variables), &variables)
	return variables.X, err
}
