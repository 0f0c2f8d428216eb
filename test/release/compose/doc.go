// Package compose tests deploy/compose.yaml. "make ship-compose" runs it.
//
// The real docker-compose validates and resolves the file. A stand-in for the container engine then runs
// Pawl's services from the image, inside the namespaces of package testbed.
package compose
