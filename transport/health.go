package transport

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"time"

	"connectrpc.com/connect"
	"connectrpc.com/grpchealth"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/fsm/access"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/transport/internal/wire"
)

// checkTime bounds all checks of readiness together.
const checkTime = 2 * time.Second

// FailedChecksHeader lists the names of the failed checks in a response of /readyz. Unlike the reasons in the
// body, the names reveal nothing about the cluster, so every caller gets them.
const FailedChecksHeader = "Pawl-Failed-Checks"

// services are the names that health answers for: all of the API, and the empty one for the
// node.
var services = func() map[string]bool {
	known := map[string]bool{"": true, grpchealth.HealthV1ServiceName: true}
	protoregistry.GlobalFiles.RangeFilesByPackage(apiv1.File_pawl_api_v1_cluster_proto.Package(), func(f protoreflect.FileDescriptor) bool {
		for i := range f.Services().Len() {
			known[string(f.Services().Get(i).FullName())] = true
		}
		return true
	})
	return known
}()

// verdict is the outcome of one check.
type verdict struct {
	name  string
	err   error
	warns bool // err keeps no clients away
}

// ready runs all checks and reports whether all hold.
func (s *Server) ready(ctx context.Context) (bool, []verdict) {
	ctx, cancel := context.WithTimeout(ctx, checkTime)
	defer cancel()
	all := make([]verdict, 0, len(s.checks)+2)
	ok := !s.node.IsDraining() && !s.shutdownAnnounced.Load()
	if ok {
		all = append(all, verdict{name: "serving"})
	} else {
		all = append(all, verdict{name: "serving", err: wire.ErrDraining})
	}
	for _, c := range s.checks {
		err := c.Run(ctx)
		warns := c.Warns && !errors.As(err, new(*UnreadyError))
		ok = ok && (err == nil || warns)
		all = append(all, verdict{c.Name, err, warns})
	}
	if ok && s.node.Gate.HasKey() { // this check needs a leader, so it would only delay the response of an unready node
		err := s.node.Gate.AwaitRules(ctx)
		ok, all = err == nil, append(all, verdict{name: "access", err: err})
	}
	return ok, all
}

// livez says that the process answers. A node that must not go on ends by itself.
func (s *Server) livez(w http.ResponseWriter, r *http.Request) {
	report(w, r, "livez", true, []verdict{{name: "ping"}})
}

// readyz says whether the node should be sent clients. Only a caller with access.ClusterRead sees the single checks.
func (s *Server) readyz(w http.ResponseWriter, r *http.Request) {
	ok, all := s.ready(r.Context())
	for _, v := range all {
		if v.err != nil && !v.warns {
			w.Header().Set(FailedChecksHeader, strings.TrimPrefix(w.Header().Get(FailedChecksHeader)+", "+v.name, ", "))
		}
	}
	if !s.node.Gate.Allows(r.Context(), access.ClusterRead, "") {
		all = nil
	}
	report(w, r, "readyz", ok, all)
}

// report writes the checks that fail, or with ?verbose all.
func report(w http.ResponseWriter, r *http.Request, what string, ok bool, all []verdict) {
	w.Header().Set("Content-Type", "text/plain; charset=utf-8")
	w.Header().Set("Cache-Control", "no-store")
	if !ok {
		w.WriteHeader(http.StatusServiceUnavailable)
	}
	_, verbose := r.URL.Query()["verbose"]
	if ok && !verbose {
		fmt.Fprintln(w, "ok")
		return
	}
	for _, v := range all {
		mark := "[-]"
		if v.warns {
			mark = "[!]"
		}
		if v.err != nil {
			fmt.Fprintf(w, "%s %s: %s\n", mark, v.name, strings.ReplaceAll(v.err.Error(), "\n", " "))
		} else if verbose {
			fmt.Fprintf(w, "[+] %s ok\n", v.name)
		}
	}
	if ok {
		fmt.Fprintf(w, "%s check passed\n", what)
	} else {
		fmt.Fprintf(w, "%s check failed\n", what)
	}
}

// health answers gRPC health checks with the truth of /readyz.
type health struct{ s *Server }

// Check gives whether the node should be sent clients; all services stand and fall
// together.
func (h health) Check(ctx context.Context, req *grpchealth.CheckRequest) (*grpchealth.CheckResponse, error) {
	if !services[req.Service] {
		f := wire.Describe(&fsm.Rejection{Code: fsm.NotFound, Message: "service " + req.Service + " not found"})
		return nil, connect.NewError(f.Connect, fmt.Errorf("%s", f.Message))
	}
	if ok, _ := h.s.ready(ctx); !ok {
		return &grpchealth.CheckResponse{Status: grpchealth.StatusNotServing}, nil
	}
	return &grpchealth.CheckResponse{Status: grpchealth.StatusServing}, nil
}

// firstFailedCheck returns the error of the first check that makes the node unready, or nil.
func (s *Server) firstFailedCheck(ctx context.Context) error {
	_, all := s.ready(ctx)
	for _, v := range all {
		if v.err != nil && !v.warns {
			return v.err
		}
	}
	return nil
}
