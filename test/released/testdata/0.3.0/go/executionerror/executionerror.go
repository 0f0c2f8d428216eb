// Package executionerror creates an ExecutionError with an unkeyed literal.
package executionerror

import pawl "github.com/pawlhq/pawl/sdk"

func Declined(status pawl.Status) error {
	return &pawl.ExecutionError{"order-1", status, "charge", "declined"}
}
