package transport

import (
	"context"
	"fmt"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/fsm/def"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

// declareTools adds the tool declarations of a registration to its command, and checks their schemas. It omits
// disabled declarations during an upgrade, because every worker sends them.
func (f *functions) declareTools(ctx context.Context, req *apiv1.RegisterFunctionRequest, c *fsm.RegisterFunction) error {
	supported, err := f.s.gate.hasVersion(ctx, fsm.Tools)
	if err != nil {
		return err
	}
	var schemas []def.Program
	convert := func(field string, d *apiv1.ToolDeclaration) *fsm.ToolDeclaration {
		switch {
		case d == nil, !d.Enabled && !supported:
			return nil
		case !d.Enabled:
			return &fsm.ToolDeclaration{}
		}
		for _, schema := range [][2]string{{".inputSchema", d.InputSchema}, {".outputSchema", d.OutputSchema}} {
			if schema[1] != "" {
				schemas = append(schemas, def.Program{Path: field + schema[0], Language: def.LanguageSchema, Source: schema[1]})
			}
		}
		return &fsm.ToolDeclaration{Enabled: true, Description: d.Description, InputSchema: d.InputSchema, OutputSchema: d.OutputSchema}
	}
	c.Tool = convert("tool", req.Tool)
	for i, d := range req.Requests {
		c.Requests[i].Tool = convert(fmt.Sprintf("requests[%d].tool", i), d.GetTool())
	}
	if len(schemas) == 0 {
		return nil
	}
	if _, err := f.s.gate.command(ctx, proposal{body: c}); err != nil { // checks the permission and the sizes first
		return err
	}
	problems, err := f.s.faults(ctx, schemas)
	if len(problems) > 0 {
		return fsm.Invalid(problems)
	}
	return err
}
