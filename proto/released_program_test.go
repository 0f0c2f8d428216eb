package proto_test

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"reflect"
	"slices"
	"testing"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/proto/gen/pawl/api/v1/apiv1connect"
	pawl "github.com/pawlhq/pawl/sdk"
)

// This file is a program for release 0.5.0. It must compile and pass without edits.

// The SDK's accessors satisfy this interface only if their result types are identical to those of apiv1connect.
var _ interface {
	Executions() apiv1connect.ExecutionServiceClient
	Workers() apiv1connect.WorkerServiceClient
} = (*pawl.Client)(nil)

// A client of a service without streams is also its handler, which programs use to write a proxy.
var _ = func(c *pawl.Client) (string, http.Handler) { return apiv1connect.NewQueueServiceHandler(c.Queues()) }

// An embedded client keeps its field name.
var _ = func(c *pawl.Client) any {
	return struct{ apiv1connect.TaskServiceClient }{TaskServiceClient: c.Tasks()}
}

func TestSDKReturnsTheInterfacesOfConnectPackage(t *testing.T) {
	method, _ := reflect.TypeFor[*pawl.Client]().MethodByName("Cluster")
	if got, want := method.Type.Out(0), reflect.TypeFor[apiv1connect.ClusterServiceClient](); got != want {
		t.Errorf("Cluster returns %v, want %v", got, want)
	}
}

type fixedCluster struct {
	apiv1connect.UnimplementedClusterServiceHandler
}

func (fixedCluster) Status(context.Context, *apiv1.ClusterStatusRequest) (*apiv1.ClusterStatusResponse, error) {
	return &apiv1.ClusterStatusResponse{ClusterId: "c1"}, nil
}

// typeRecorder is a codec and an interceptor that records the types of its arguments.
type typeRecorder struct{ seen []string }

func (r *typeRecorder) Name() string { return "proto" }

func (r *typeRecorder) Marshal(m any) ([]byte, error) {
	r.seen = append(r.seen, fmt.Sprintf("marshal %T", m))
	return proto.Marshal(m.(proto.Message))
}

func (r *typeRecorder) Unmarshal(data []byte, m any) error {
	r.seen = append(r.seen, fmt.Sprintf("unmarshal %T", m))
	return proto.Unmarshal(data, m.(proto.Message))
}

func (r *typeRecorder) intercept(next connect.UnaryFunc) connect.UnaryFunc {
	return func(ctx context.Context, req connect.AnyRequest) (connect.AnyResponse, error) {
		typed := req.(*connect.Request[apiv1.ClusterStatusRequest])
		spec := typed.Spec()
		r.seen = append(r.seen, fmt.Sprintf("%s %s %v", spec.Procedure, spec.Schema.(protoreflect.MethodDescriptor).Name(), spec.IdempotencyLevel))
		res, err := next(ctx, typed)
		if err != nil {
			return nil, err
		}
		id := res.(*connect.Response[apiv1.ClusterStatusResponse]).Msg.ClusterId
		return connect.NewResponse(&apiv1.ClusterStatusResponse{ClusterId: id + "+"}), nil
	}
}

func TestCodecsAndInterceptorsOfProgramsReceiveGeneratedTypes(t *testing.T) {
	var onServer, onClient typeRecorder
	options := func(r *typeRecorder) connect.Option {
		return connect.WithOptions(connect.WithCodec(r), connect.WithInterceptors(connect.UnaryInterceptorFunc(r.intercept)))
	}
	_, handler := apiv1connect.NewClusterServiceHandler(fixedCluster{}, options(&onServer))
	server := httptest.NewServer(handler)
	res, err := apiv1connect.NewClusterServiceClient(server.Client(), server.URL, options(&onClient)).Status(t.Context(), &apiv1.ClusterStatusRequest{})
	server.Close()
	if err != nil || res.ClusterId != "c1++" {
		t.Fatalf("got %v and %v, want the cluster id c1++", res, err)
	}
	const spec = "/pawl.api.v1.ClusterService/Status Status no_side_effects"
	if want := []string{spec, "marshal *apiv1.ClusterStatusRequest", "unmarshal *apiv1.ClusterStatusResponse"}; !slices.Equal(onClient.seen, want) {
		t.Errorf("the client saw %q, want %q", onClient.seen, want)
	}
	if want := []string{"unmarshal *apiv1.ClusterStatusRequest", spec, "marshal *apiv1.ClusterStatusResponse"}; !slices.Equal(onServer.seen, want) {
		t.Errorf("the server saw %q, want %q", onServer.seen, want)
	}
}
