package pawl

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"reflect"
	"strings"
	"testing"
	"time"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/sdk/internal/replay"
)

type onlyResult[T any] struct {
	Result T `json:"result"`
}

func roundTrip[T any](t *testing.T, v T, want string) {
	t.Helper()
	text, err := encodeValue(v, true)
	if text != want || err != nil {
		t.Errorf("encode %#v: got %s, %v; want %s", v, text, err, want)
	}
	decodes(t, text, v)
}

func decodes[T any](t *testing.T, text string, want T) {
	t.Helper()
	var got T
	if err := decodeValue(text, &got); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("decode %s: got %#v, %v; want %#v", text, got, err, want)
	}
}

func TestPayloadsAreWrappedReversibly(t *testing.T) {
	roundTrip(t, 5, `{"result":5}`)
	roundTrip(t, `a",}\`, `{"result":"a\",}\\"}`)
	roundTrip(t, []stock{{1}, {2}}, `{"result":[{"count":1},{"count":2}]}`)
	roundTrip(t, stock{1}, `{"count":1}`)
	roundTrip(t, (*stock)(nil), `{"result":null}`)
	roundTrip(t, map[int]bool(nil), `{"result":null}`)
	roundTrip(t, time.Unix(0, 0).UTC(), `{"result":"1970-01-01T00:00:00Z"}`)
	roundTrip(t, onlyResult[int]{5}, `{"result":{"result":5}}`)
	roundTrip[any](t, map[string]any{"result": nil}, `{"result":{"result":null}}`)
	roundTrip(t, map[string]int{"result": 1, "z": 2}, `{"result":1,"z":2}`)
}

func TestObjectsOfOtherWorkersAreDecodedAsTheyAre(t *testing.T) {
	decodes(t, `{"result":5}`, onlyResult[int]{5})
	decodes(t, `{"result":5}`, map[string]int{"result": 5})
	decodes(t, `{"result":{"count":1}}`, onlyResult[stock]{stock{1}})
	decodes(t, ` { "result" : 5 } `, 5)
	if text, _ := encodeValue(onlyResult[int]{5}, false); text != `{"result":5}` {
		t.Errorf("got %s, want the object as it is", text)
	}
}

func TestErrorsAreDescribed(t *testing.T) {
	for want, err := range map[string]error{
		`{"error":{"type":"Error","message":"no"}}`:                   Terminal(errors.New("no")),
		`{"error":{"type":"PathError","message":"x: open f: no"}}`:    fmt.Errorf("x: %w", &fs.PathError{Op: "open", Path: "f", Err: errors.New("no")}),
		`{"error":{"type":"Declined","message":"no","data":{"n":1}}}`: Terminal(&Failure{"Declined", "no", map[string]int{"n": 1}}),
		`{"error":{"type":"Large","message":"Large"}}`:                &Failure{Type: "Large", Data: strings.Repeat("x", maxErrorData)},
	} {
		if got := describeError(err).output(); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}

// The digest of a call depends on its text, so the fast path must return exactly the same text.
func TestRawMessagesAreEncodedLikeJSONMarshal(t *testing.T) {
	check := func(text string) {
		want, wantErr := json.Marshal(json.RawMessage(text))
		if got, err := marshal(json.RawMessage(text)); got != validText(string(want)) || (err == nil) != (wantErr == nil) {
			t.Errorf("%q: got %q and %v, want %q and %v", text, got, err, want, wantErr)
		}
	}
	const sample = `{"a b":[1.5,true,null,"","x\"y"],"c":{"d":"e"}}`
	for _, valid := range []string{sample, strings.Replace(sample, `\"`, "", 1)} {
		for i := range valid {
			check(valid[:i])
			check(valid[:i] + valid[i+1:])
			check(valid[:i] + "\u2028" + valid[i:])
			for c := range 256 {
				check(valid[:i] + string([]byte{byte(c)}) + valid[i:])
			}
		}
	}
	if !isPlainJSON([]byte(`{"a b":[1,"c"]}`)) {
		t.Error("compact JSON without escapes does not take the fast path")
	}
}

func BenchmarkReplayOf10000Steps(b *testing.B) {
	type page struct {
		N    int    `json:"n"`
		Text string `json:"text"`
	}
	const steps = 10_000
	step, text := RemoteStep[page, page]("page"), strings.Repeat("x", 256)
	f := NewFunction("pages", func(c *Context, p page) (page, error) {
		for range steps {
			p = step.Must(c, p)
		}
		return p, nil
	})
	h := history{known: steps}
	h.input, _ = encodeValue(page{0, text}, true)
	for i, input := uint32(1), h.input; i <= steps; i++ {
		output, _ := encodeValue(page{int(i), text}, true)
		h.calls = append(h.calls, &apiv1.RecordedCall{Id: i, Entry: i, Ref: fmt.Sprint("page__", i), Name: "page",
			Kind: apiv1.CallKind_CALL_KIND_STEP, Outcome: apiv1.RecordedCall_COMPLETED, Digest: digest(input), Output: output})
		input = output
	}
	b.ReportAllocs()
	for b.Loop() {
		c := f.code.load(h, replay.Config{Declared: new(Worker).declares}, slog.Default())
		if c.machine.Run(); c.machine.Ending().GetReturn().GetOutput() != h.calls[steps-1].Output {
			b.Fatalf("the replay did not return the last result: %s", c.machine.Fault())
		}
	}
}

func TestWrappedArrayOrScalarFromOutsideDoesNotFitAStruct(t *testing.T) {
	for _, text := range []string{`{"result":"yes"}`, `{"result":[{"OK":true}]}`} {
		if validateValue[struct{ OK bool }](text) == nil || validateValue[*struct{ OK bool }](text) == nil {
			t.Errorf("%s was accepted as an empty struct", text)
		}
		for _, err := range []error{validateValue[struct{ Result any }](text), validateValue[struct{}](text), validateValue[map[string]any](text)} {
			if err != nil {
				t.Errorf("%s: got %v, want no error", text, err)
			}
		}
	}
}

// A replay compares the digests of these payloads. "make next-go-test" also runs this test with the next Go version.
func TestPayloadsEscapeInvalidUTF8(t *testing.T) {
	for _, v := range []any{struct{ Text string }{"a\xff\ufffd"}, map[string]any{"Text": "a\xff\ufffd"}} {
		got, err := encodeValue(v, true)
		if want := `{"Text":"a\ufffd` + "\ufffd" + `"}`; got != want || err != nil {
			t.Errorf("%T: got %+q and %v, want %+q", v, got, err, want)
		}
	}
}
