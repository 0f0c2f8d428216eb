package doctor

import (
	"fmt"
	"strconv"
	"strings"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

// maxListedUnawareWorkers keeps the advice short for a large fleet.
const maxListedUnawareWorkers = 5

// namespaceUnawareWorkers adds advice about the workers that may serve the default namespace by mistake.
func (r *Report) namespaceUnawareWorkers(workers []*apiv1.Worker) {
	var names []string
	for _, w := range workers {
		if w.MayIgnoreNamespace {
			names = append(names, strconv.Quote(w.Name))
		}
	}
	if len(names) == 0 {
		return
	}
	if more := len(names) - maxListedUnawareWorkers; more > 0 {
		names = append(names[:maxListedUnawareWorkers], fmt.Sprintf("and %d more", more))
	}
	r.Advice = append(r.Advice, Finding{Level: Advice,
		What: "these workers serve the namespace default, have access to other namespaces too, and may use an SDK that ignores PAWL_NAMESPACE " +
			"(Pawl 0.5.0 or earlier, or Conductor): " + strings.Join(names, ", "),
		Fix: "upgrade their SDK, or give each one an account with a role in only one namespace: docs/namespaces.md#grant-access"})
}
