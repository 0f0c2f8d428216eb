package main

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	pawl "github.com/pawlhq/pawl/sdk"
)

// oneAtATime runs an operation that Bulk does not have. It continues after a rejection, and stops at a request whose
// outcome is unknown. It returns the results so far in both cases.
func oneAtATime(ctx context.Context, ids []string, send func(id string) error) (*apiv1.BulkExecutionsResponse, error) {
	res := &apiv1.BulkExecutionsResponse{}
	for _, id := range ids {
		result := &apiv1.BulkResult{ExecutionId: id}
		var refusal *pawl.Error
		if err := send(id); errors.As(err, &refusal) && refusal.Definite && ctx.Err() == nil {
			result.Error = &apiv1.ErrorDetail{Code: refusal.Code, Message: refusal.Message}
		} else if err != nil {
			return res, err
		}
		res.Results = append(res.Results, result)
	}
	return res, nil
}

// requestIDFor derives the request id for one execution from that of a command, which may be empty.
func requestIDFor(command, execution string) string {
	if command == "" {
		return ""
	}
	return fmt.Sprintf("%x", sha256.Sum256([]byte(command+execution)))
}
