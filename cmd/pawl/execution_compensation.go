package main

import (
	"fmt"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/proto"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

// printWarning prints the warning of a response, if it has one.
func printWarning(cmd *cobra.Command, res proto.Message) {
	if w, ok := res.(interface{ GetWarning() string }); ok && w.GetWarning() != "" {
		fmt.Fprintln(cmd.ErrOrStderr(), "warning: "+inLine(w.GetWarning()))
	}
}

// compensationText describes the failure workflow of an execution, or returns "".
func compensationText(e *apiv1.Execution) string {
	switch {
	case e.FailureWorkflowError != "":
		return "the failure workflow did not start: " + e.FailureWorkflowError
	case e.FailureWorkflowId != "":
		return "started failure workflow " + e.FailureWorkflowId
	}
	return ""
}
