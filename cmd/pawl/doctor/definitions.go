package doctor

import (
	"context"
	"fmt"

	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/internal/apistub"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

// definitionsWithin bounds the time for reading all definitions.
const definitionsWithin = 5 * requestTimeout

// definitions adds the workflows whose latest version names a failure workflow that is not registered, and
// the findings about the versions of functions.
func (r *Report) definitions(ctx context.Context, n *node) {
	ctx, cancel := context.WithTimeout(ctx, definitionsWithin)
	defer cancel()
	service, stale := apistub.NewDefinitionServiceClient(n.client, url(n.addr)), &apiv1.Read{Consistency: apiv1.Read_STALE}
	list, err := service.List(ctx, &apiv1.ListDefinitionsRequest{Read: stale})
	all := list.GetDefinitions() // by name and version
	type version struct {
		name   string
		number int32
	}
	known := map[version]bool{}
	for _, d := range all {
		known[version{d.Name, d.Version}], known[version{d.Name, 0}] = true, true
	}
	registered := func(shape def.Shape, name string, number int32) bool {
		return shape != def.ShapeWorkflow || known[version{name, number}]
	}
	functions := functionCheck{report: r, node: n, definitions: service}
	for i := 0; i < len(all) && err == nil; i++ {
		if i+1 < len(all) && all[i+1].Name == all[i].Name {
			continue
		}
		var res *apiv1.GetDefinitionResponse
		res, err = service.Get(ctx, &apiv1.GetDefinitionRequest{Name: all[i].Name, Version: all[i].Version, Read: stale})
		for _, p := range def.Unregistered([]byte(res.GetDefinition().GetSource()), registered) {
			r.add(Warning, "", fmt.Sprintf("definition %s: %s: %s", all[i].Name, p.Path, p.Message), "register the failure workflow, or correct its name")
		}
		if def.IsFunction([]byte(res.GetDefinition().GetSource())) {
			err = functions.check(ctx, res.Definition, all[:i])
		}
	}
	if err != nil {
		r.addUnchecked(n, "workflow definitions", err, "pawl definition list")
	}
}
