package service

import (
	"context"
	"encoding/json"

	"github.com/pawlhq/pawl/fsm"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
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
	usable := func(fields string) string {
		if len(fields) > fsm.MaxFieldDeclaration || !json.Valid([]byte(fields)) {
			return ""
		}
		return fields
	}
	if c.InputFields = usable(req.InputFields); req.Entity != "" {
		c.StateFields, c.StateVersion = usable(req.StateFields), req.StateVersion
	}
	return nil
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
