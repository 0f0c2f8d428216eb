package conductor

import (
	"context"

	"github.com/pawlhq/pawl/fsm"
)

// refuseForeignID returns 404 if a text is an id of another namespace. Several routes accept an unknown id, because it may
// belong to a deleted execution. They would silently drop a result that was sent to the wrong namespace.
//
// The check reads only the id, so it does not reveal whether the execution exists.
func (a *API) refuseForeignID(ctx context.Context, texts ...string) error {
	for _, text := range texts {
		id, err := fsm.ParseID(text)
		if err != nil {
			continue
		}
		if own, name := a.deps.Gate.Namespace(ctx); id.Namespace() != own {
			kind := "task"
			if id.Serial == 0 {
				kind = "workflow"
			}
			return notFound("No such " + kind + " found by id: " + text +
				". The id does not belong to the namespace " + name + "; check the token, and the path prefix /ns/NAME")
		}
	}
	return nil
}
