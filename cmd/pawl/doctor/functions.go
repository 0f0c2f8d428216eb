package doctor

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/internal/apistub"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/proto/gen/pawl/api/v1/apiv1client"
)

// maxComparedVersions bounds the requests for one function.
const maxComparedVersions = 100

// functionCheck finds functions whose versions have different settings, or whose deployment was rolled back.
type functionCheck struct {
	report      *Report
	node        *node
	definitions apiv1client.DefinitionServiceClient
	served      map[string]bool // queues without their domains; nil until the first use
}

// check compares the highest version of a function with its lower versions, which are at the end of earlier.
func (c *functionCheck) check(ctx context.Context, highest *apiv1.Definition, earlier []*apiv1.Definition) error {
	var lower []int32
	for _, d := range slices.Backward(earlier) {
		if d.Name != highest.Name || len(lower) == maxComparedVersions {
			break
		}
		lower = append(lower, d.Version)
	}
	if len(lower) == 0 {
		return nil
	}
	if err := c.settings(ctx, highest, lower); err != nil {
		return err
	}
	return c.rollback(ctx, highest, lower)
}

func (c *functionCheck) settings(ctx context.Context, highest *apiv1.Definition, lower []int32) error {
	for _, version := range lower {
		res, err := c.definitions.Get(ctx, &apiv1.GetDefinitionRequest{Name: highest.Name, Version: version, Read: &apiv1.Read{Consistency: apiv1.Read_STALE}})
		if err != nil {
			return err
		}
		source := []byte(res.GetDefinition().GetSource())
		if names := def.VersionDifferences(source, []byte(highest.Source)); len(names) > 0 && def.IsFunction(source) {
			c.report.add(Warning, "", fmt.Sprintf("function %s: versions %d and %d differ in %s", highest.Name, version, highest.Version, strings.Join(names, ", ")),
				"edit the version that has the wrong value, or delete the unused version: docs/functions.md#settings")
			break
		}
	}
	return nil
}

func (c *functionCheck) rollback(ctx context.Context, highest *apiv1.Definition, lower []int32) error {
	if c.served == nil {
		res, err := apistub.NewWorkerServiceClient(c.node.client, url(c.node.addr)).List(ctx, &apiv1.ListWorkersRequest{})
		if err != nil {
			return err
		}
		c.served = map[string]bool{}
		for _, w := range res.Workers {
			for _, q := range w.Queues {
				c.served[q[strings.LastIndexByte(q, ':')+1:]] = true
			}
		}
	}
	isServed := func(version int32) bool { return c.served[def.FunctionQueue(highest.Name, version)] }
	if i := slices.IndexFunc(lower, isServed); i >= 0 && !isServed(highest.Version) {
		res, err := c.definitions.Get(ctx, &apiv1.GetDefinitionRequest{Name: highest.Name, Read: &apiv1.Read{Consistency: apiv1.Read_STALE}})
		if err != nil || res.GetDefinition().GetVersion() != highest.Version { // A version of a domain or a build need not be the default.
			return err
		}
		c.report.add(Warning, "", fmt.Sprintf("function %s: starts by name wait for version %d, but workers serve version %d", highest.Name, highest.Version, lower[i]),
			fmt.Sprintf("start a worker for version %d; or, after a rollback, or if a client such as a CI job has registered it by starting it, "+
				"run `pawl definition delete %s --version %[1]d`: docs/functions.md#rolling-back", highest.Version, highest.Name))
	}
	return nil
}
