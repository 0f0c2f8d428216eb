package main

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"connectrpc.com/connect"

	"github.com/pawlhq/pawl/internal/apistub"
	"github.com/pawlhq/pawl/jepsen/seed"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

// serveBusyOnce asks its first caller to retry after a minute, and rejects the credential of all later calls.
func serveBusyOnce(t *testing.T) string {
	var called atomic.Bool
	server := httptest.NewUnstartedServer(connect.NewUnaryHandlerSimple(apistub.ClusterServiceStatusProcedure,
		func(context.Context, *apiv1.ClusterStatusRequest) (*apiv1.ClusterStatusResponse, error) {
			if called.Swap(true) {
				return nil, connect.NewError(connect.CodeUnauthenticated, errors.New("the token has expired"))
			}
			busy := connect.NewError(connect.CodeUnavailable, nil)
			detail, _ := connect.NewErrorDetail(&apiv1.ErrorDetail{Code: "unavailable", Message: "the issuer is down", Definite: true, RetryAfterMillis: 60_000})
			busy.AddDetail(detail)
			return nil, busy
		}))
	server.Config.Protocols = new(http.Protocols)
	server.Config.Protocols.SetUnencryptedHTTP2(true)
	server.Start()
	t.Cleanup(server.Close)
	return server.URL
}

func TestBusyClusterIsNotReportedAsUnreachable(t *testing.T) {
	seed.SkipIfShort(t)
	t.Parallel()
	for line, want := range map[string]string{
		"worker run --type a --exec cat": "the token has expired", // The worker retries beyond the timeout.
		"cluster resize 1 --if-running":  "accepted the request within 3s: the issuer is down",
	} {
		t.Run(line, func(t *testing.T) {
			t.Parallel()
			got := inProcess(t.Context(), append(strings.Fields(line), "--timeout", "3s", "--address", serveBusyOnce(t))...)
			if got.code == 0 || !strings.Contains(got.errs, want) {
				t.Errorf("got %+v, want a failure with %q", got, want)
			}
		})
	}
}
