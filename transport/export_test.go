package transport

import "strings"

// MountedOperations returns the rows of the operation table that are neither RPCs of the API nor REST routes.
func MountedOperations() (names []string) {
	for _, op := range operationTable() {
		if !strings.HasPrefix(op.name, "/pawl.") && !isRESTRow(op.name) {
			names = append(names, op.name)
		}
	}
	return names
}

func isRESTRow(name string) bool {
	_, path, _ := strings.Cut(name, " ")
	return strings.HasPrefix(path, "/api/") && isREST(path)
}

// APIMethods returns the RPCs in the descriptors of the public API.
var APIMethods = apiMethods
