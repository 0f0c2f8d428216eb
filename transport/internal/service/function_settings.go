package service

import (
	"context"
	"fmt"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/fsm/def"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/transport/internal/gate"
)

// declareSettings adds the declared settings of a registration to its command. It omits an input schema that the server
// cannot use, because the SDK has generated that schema, and the function works without it.
func (f *functions) declareSettings(ctx context.Context, x *apiv1.FunctionSettings, c *fsm.RegisterFunction) error {
	if x == nil {
		return nil
	}
	c.Settings = &fsm.FunctionSettings{TimeLimitSeconds: x.TimeLimitSeconds, MaskedFields: x.MaskedFields, Description: x.Description}
	if x.InputSchema == "" || len(x.InputSchema) > fsm.MaxToolSchema {
		return nil
	}
	c.Settings.InputSchema = x.InputSchema
	if _, err := f.node.Gate.Command(ctx, gate.Proposal{Body: c}); err != nil { // checks the permission and the JSON syntax first
		return err
	}
	problems, err := f.node.ScriptProblems(ctx, []def.Program{{Path: "settings.inputSchema", Language: def.LanguageSchema, Source: x.InputSchema}})
	if len(problems) > 0 || len(def.InlineSchema(c.Name, []byte(x.InputSchema)).Refs) > 0 {
		c.Settings.InputSchema = ""
	}
	return err
}

// reportSettings adds the result of ignoredSettings to a response. Errors are ready for the client.
func (f *functions) reportSettings(ctx context.Context, sent *apiv1.FunctionSettings, c *fsm.RegisterFunction, res *apiv1.RegisterFunctionResponse) error {
	if sent == nil {
		return nil
	}
	v, err := f.node.ViewAt(ctx, "position", res.Position)
	if err == nil {
		res.Settings = append(res.Settings, ignoredSettings(v, sent, c)...)
	}
	return err
}

// ignoredSettings returns a warning for each declared setting that has no effect.
func ignoredSettings(v fsm.View, sent *apiv1.FunctionSettings, c *fsm.RegisterFunction) (list []*apiv1.Declaration) {
	if sent.GetInputSchema() != c.Settings.OrZero().InputSchema {
		list = append(list, &apiv1.Declaration{Name: c.Name, State: apiv1.Declaration_ACTIVE, Warning: fmt.Sprintf(
			"the server does not check the input of function %q, because its schema is not a valid, self-contained JSON Schema of at most %d bytes", c.Name, fsm.MaxToolSchema)})
	}
	for _, setting := range v.OverriddenSettings(c) {
		list = append(list, &apiv1.Declaration{Name: c.Name, State: apiv1.Declaration_EDITED, Warning: fmt.Sprintf(
			"an edit of the definition overrides the declared %s of function %q; to follow the code again, set the declared value with `pawl definition apply --overwrite`", setting, c.Name)})
	}
	return list
}
