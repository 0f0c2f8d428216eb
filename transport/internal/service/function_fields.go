package service

import (
	"context"
	"slices"
	"strings"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/fsm/def"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/transport/internal/node"
	"github.com/pawlhq/pawl/transport/internal/wire"
)

// maxBuildFieldBytes limits the field declarations in one registration of a build, so that they cannot make the command too large.
const maxBuildFieldBytes = 128 << 10

// declareFields adds the field declarations of a registration to its command. Every worker sends them, so it omits
// them during an upgrade.
func (f *functions) declareFields(ctx context.Context, req *apiv1.RegisterFunctionRequest, c *fsm.RegisterFunction) error {
	if req.InputFields == "" && req.StateFields == "" && req.StateVersion == 0 {
		return nil
	}
	if supported, err := f.node.Gate.HasVersion(ctx, fsm.FieldsAreDeclared); !supported {
		return err
	}
	if c.InputFields = wire.UsableFields(req.InputFields, fsm.MaxFieldDeclaration); req.Entity != "" {
		c.StateFields, c.StateVersion = wire.UsableFields(req.StateFields, fsm.MaxFieldDeclaration), req.StateVersion
	}
	return nil
}

// registersAlone returns the value of fsm.RegisterFunction.Alone. It asks the other nodes only when a classic function changes.
func (f *functions) registersAlone(ctx context.Context, c *fsm.RegisterFunction) bool {
	v, _ := f.node.Gate.Stale(ctx)
	if c.ForwardOnly || v.Index() == 0 || v.Version() < fsm.NewInputsAreMarked || !v.DeclaresNewFields(c) {
		return false
	}
	isOwnQueue := func(q fsm.Queue) bool {
		name, _, ok := def.ParseFunctionQueue(string(q))
		return ok && (name == c.Name || strings.HasSuffix(name, ":"+c.Name))
	}
	workers, unreached := f.node.Deps.Overview.Workers(ctx)
	return len(unreached) == 0 && !slices.ContainsFunc(workers, func(w node.Worker) bool {
		return w.Namespace == v.Namespace() && slices.ContainsFunc(w.Queues, isOwnQueue)
	})
}

// limitFields removes the field declarations that exceed maxBuildFieldBytes, and returns the names of their functions.
// The methods of an entity share their state, so only the first one keeps that declaration.
func limitFields(c *fsm.RegisterBuild) (unchecked []string) {
	size, states := 0, map[[2]string]bool{}
	for i := range c.Functions {
		x := &c.Functions[i]
		if key := [2]string{x.Entity, x.StateFields}; states[key] {
			x.StateFields = ""
		} else {
			states[key] = true
		}
		if size += len(x.InputFields) + len(x.StateFields); size > maxBuildFieldBytes && x.InputFields+x.StateFields != "" {
			x.InputFields, x.StateFields, unchecked = "", "", append(unchecked, x.Name)
		}
	}
	return unchecked
}
