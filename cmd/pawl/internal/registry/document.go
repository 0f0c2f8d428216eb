package registry

import (
	"bytes"
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/pawlhq/pawl/cmd/pawl/internal/cli"
	"github.com/pawlhq/pawl/fsm/def"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/sdk"
)

// Document is one document from a file or from another server.
type Document struct {
	File   string
	at     string // place in the file's list, such as [2]; empty when it is the file
	Shape  def.Shape
	Source []byte // JSON
	Fault  string // why the file holds no document
	// Name and version are what a valid document registers; version is 0 for kinds that
	// have none.
	Name     string
	version  int32
	asks     []def.Ask     // what a valid definition leaves to task types
	taskType *def.TaskType // what a valid task type is read into
}

// newDoc reads a document as one of a shape, as far as it is valid.
func newDoc(shape def.Shape, source []byte) Document {
	d := Document{Shape: shape, Source: source}
	switch shape {
	case def.ShapeWorkflow:
		if x, _ := def.Compile(source); x != nil {
			d.Source, d.Name, d.version, d.asks = x.Source, x.Name, x.Version, x.Asks
		}
	case def.ShapeTaskType:
		if d.taskType, _ = def.ParseTaskType(source); d.taskType != nil {
			d.Source, d.Name = d.taskType.Source, d.taskType.Name
		}
	case def.ShapePolicy:
		if x, _ := def.ParsePolicy(source); x != nil {
			d.Source, d.Name = x.Source, x.Name
		}
	case def.ShapeSchema:
		if x, _ := def.ParseSchema(source); x != nil {
			d.Source, d.Name, d.version = x.Source, x.Name, x.Version
		}
	case def.ShapeIntegration:
		if x, _ := def.ParseIntegration(source); x != nil {
			d.Source, d.Name = x.Source, x.Name
		}
	case def.ShapeEventHandler:
		if x, _ := def.ParseEventHandler(source); x != nil {
			d.Source, d.Name = x.Source, x.Name
		}
	case def.ShapeSchedule:
		if x, _ := def.ParseSchedule(source); x != nil {
			d.Source, d.Name = x.Source, x.Name
		}
	}
	return d
}

// title names what a valid document registers.
func (d Document) title() string {
	noun := d.Shape.String()
	if k := kindOf(d.Shape); k != nil {
		noun = k.noun
	}
	if d.version == 0 {
		return noun + " " + d.Name
	}
	return fmt.Sprintf("%s %s version %d", noun, d.Name, d.version)
}

// finding is a problem of the document as one of its file.
func (d Document) finding(p def.Problem) cli.Finding {
	path := d.at
	if p.Path != "" && path != "" && p.Path[0] != '[' {
		path += "."
	}
	return cli.Finding{Path: path + p.Path, Message: p.Message}
}

// ReadDocuments reads files, JSON or YAML, that each hold one document or a list of
// them; - is standard input. A document that cannot be read at all is there too, for its
// problems.
func ReadDocuments(cmd *cobra.Command, files []string) ([]Document, error) {
	files, err := cli.ExpandDirectories(files)
	if err != nil {
		return nil, err
	}
	var out []Document
	for _, name := range files {
		source, err := cli.ReadDocument(cmd, name)
		if name = cli.FileTitle(name); err != nil {
			var content *cli.ContentError
			if !errors.As(err, &content) {
				return nil, err
			}
			out = append(out, Document{File: name, Fault: content.Cause.Error()})
			continue
		}
		raw := []byte(source)
		parts := def.Split(raw)
		for i, part := range parts {
			d := newDoc(def.Sniff(part), part)
			d.File = name
			if !bytes.Equal(part, raw) {
				d.at = fmt.Sprintf("[%d]", i)
			}
			out = append(out, d)
		}
		if len(parts) == 0 {
			out = append(out, Document{File: name, Fault: "the list is empty"})
		}
	}
	return out, nil
}

// applied is the outcome of registering a document of any kind.
type applied = apiv1.ApplyDefinitionResponse

// kind is a kind of document that can be registered.
type kind struct {
	shape def.Shape
	word  string // in tables and JSON
	noun  string // in sentences
	put   func(ctx context.Context, c *pawl.Client, d Document, f applyFlags) (*applied, error)
	// get gives what is registered under the name and version of a document.
	get func(ctx context.Context, c *pawl.Client, d Document) (source string, err error)
}

// kinds are in the order in which they are registered: none needs one behind it. What
// starts executions comes last.
var kinds = []kind{
	{def.ShapeSchema, "SCHEMA", "schema",
		func(ctx context.Context, c *pawl.Client, d Document, _ applyFlags) (*applied, error) {
			res, err := c.Schemas().Put(ctx, &apiv1.PutSchemaRequest{Source: string(d.Source)})
			return &applied{Position: res.GetPosition()}, err
		},
		func(ctx context.Context, c *pawl.Client, d Document) (string, error) {
			res, err := c.Schemas().Get(ctx, &apiv1.GetSchemaRequest{Name: d.Name, Version: d.version})
			return res.GetSchema().GetSource(), err
		}},
	{def.ShapeIntegration, "INTEGRATION", "integration",
		func(ctx context.Context, c *pawl.Client, d Document, _ applyFlags) (*applied, error) {
			res, err := c.Integrations().Put(ctx, &apiv1.PutIntegrationRequest{Source: string(d.Source)})
			return &applied{Position: res.GetPosition()}, err
		},
		func(ctx context.Context, c *pawl.Client, d Document) (string, error) {
			res, err := c.Integrations().Get(ctx, &apiv1.GetIntegrationRequest{Name: d.Name})
			return res.GetIntegration().GetSource(), err
		}},
	{def.ShapeTaskType, "TASK_TYPE", "task type", putDefinition,
		func(ctx context.Context, c *pawl.Client, d Document) (string, error) {
			res, err := c.Definitions().GetTaskType(ctx, &apiv1.GetTaskTypeRequest{Name: d.Name})
			return res.GetTaskType().GetSource(), err
		}},
	{def.ShapeWorkflow, "WORKFLOW", "definition", putDefinition,
		func(ctx context.Context, c *pawl.Client, d Document) (string, error) {
			res, err := c.Definitions().Get(ctx, &apiv1.GetDefinitionRequest{Name: d.Name, Version: d.version})
			return res.GetDefinition().GetSource(), err
		}},
	{def.ShapePolicy, "POLICY", "policy", putDefinition,
		func(ctx context.Context, c *pawl.Client, d Document) (string, error) {
			res, err := c.Policies().Get(ctx, &apiv1.GetPolicyRequest{Name: d.Name})
			return res.GetPolicy().GetSource(), err
		}},
	{def.ShapeEventHandler, "EVENT_HANDLER", "event handler",
		func(ctx context.Context, c *pawl.Client, d Document, _ applyFlags) (*applied, error) {
			res, err := c.Events().PutHandler(ctx, &apiv1.PutHandlerRequest{Source: string(d.Source)})
			return &applied{Position: res.GetPosition()}, err
		},
		func(ctx context.Context, c *pawl.Client, d Document) (string, error) {
			res, err := c.Events().GetHandler(ctx, &apiv1.GetHandlerRequest{Name: d.Name})
			return res.GetHandler().GetSource(), err
		}},
	{def.ShapeSchedule, "SCHEDULE", "schedule",
		func(ctx context.Context, c *pawl.Client, d Document, _ applyFlags) (*applied, error) {
			res, err := c.Schedules().Put(ctx, &apiv1.PutScheduleRequest{Source: string(d.Source)})
			return &applied{Position: res.GetPosition()}, err
		},
		func(ctx context.Context, c *pawl.Client, d Document) (string, error) {
			res, err := c.Schedules().Get(ctx, &apiv1.GetScheduleRequest{Name: d.Name})
			return res.GetSchedule().GetSource(), err
		}},
}

func putDefinition(ctx context.Context, c *pawl.Client, d Document, f applyFlags) (*applied, error) {
	return c.Definitions().Apply(ctx, f.request(d))
}

// kindOf gives the kind that documents of a shape are registered as, nil when they are not.
func kindOf(shape def.Shape) *kind {
	for i := range kinds {
		if kinds[i].shape == shape {
			return &kinds[i]
		}
	}
	return nil
}
