package wire

import (
	"testing"

	"google.golang.org/protobuf/proto"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

// FuzzConnectJSON checks that a JSON request is rejected as a whole, or survives encoding.
func FuzzConnectJSON(f *testing.F) {
	for _, seed := range []string{
		`{"start":{"name":"w","input":"{}","strategy":"RETURN_EXISTING","taskToDomain":{"*":"eu"}},"timeoutMillis":"5","untilRefs":["a"]}`,
		`{"start":{"nmae":"w"}}`, `{"timeoutMillis":1e40}`, `{"requestId":"a","request_id":"b"}`, "\xff\xfe{\x00}\x00", `{"requestId":"\ud800"}`, "",
	} {
		f.Add([]byte(seed))
	}
	codec := &strictJSON{"json"}
	f.Fuzz(func(t *testing.T, body []byte) {
		var request, again apiv1.StartAndWaitRequest
		if err := codec.Unmarshal(body, &request); err != nil {
			t.Fatal(err)
		}
		if fault := DecodeFault(&request); fault != nil {
			if request.Start != nil || request.RequestId != "" {
				t.Errorf("a rejected request still has fields: %v", &request)
			}
			return
		}
		encoded, err := codec.Marshal(&request)
		if err != nil || codec.Unmarshal(encoded, &again) != nil || !proto.Equal(&request, &again) {
			t.Errorf("got %v, %v, want %v", &again, err, &request)
		}
		if request.Start != nil {
			_, _ = StartBody(request.Start)
		}
	})
}
