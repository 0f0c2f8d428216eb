package transport

import (
	"strings"

	"github.com/pawlhq/pawl/transport/internal/gate"
)

// MountedOperations returns the rows of the operation table that are neither RPCs of the API nor REST routes.
func MountedOperations() (names []string) {
	for _, op := range gate.Operations() {
		if !strings.HasPrefix(op.Name, "/pawl.") && !isRESTRow(op.Name) {
			names = append(names, op.Name)
		}
	}
	return names
}

func isRESTRow(name string) bool {
	_, path, _ := strings.Cut(name, " ")
	return strings.HasPrefix(path, "/api/") && gate.IsREST(path)
}

// APIMethods returns the RPCs in the descriptors of the public API.
var APIMethods = apiMethods
