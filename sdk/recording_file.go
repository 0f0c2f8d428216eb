package pawl

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math/big"
	"os"
	"slices"
	"strconv"
	"strings"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

const (
	recordingFormat  = "pawl.recording"
	recordingVersion = 2
	// maxShownValue limits the characters of a value in the description of a difference.
	maxShownValue = 200
)

// recording holds the members of a recording that a replay needs. docs/internals/protocol.md specifies the format.
type recording struct {
	Format        string
	FormatVersion int
	Execution     struct {
		ID, Name, Reason string
		Version          int
		Function         bool
		Status           Status
		Input, Output    json.RawMessage
		Context          map[string]string
	}
	Rules   string
	Entries uint32
	Calls   []recordingCall
	Masked  []struct {
		Ref, Path string
		Serial    uint32
	}
	Attempts []struct {
		Ref    string
		Serial uint32
		Output json.RawMessage
	}
	Children []recording
}

type recordingCall struct {
	ID, Entry, Arrival, DeliverAt       uint32
	Ref, Kind, Name, Outcome            string
	Reason, Key, CompensatedBy, Request string
	Digest                              uint64 `json:",string"`
	Compensation, Cleanup, Unvalidated  bool
	Strict, UnknownOutcome, Refused     bool
	Retried, AfterFailure, Handler      bool
	Orphaned, AfterNewField             bool
	Undecided, NotHappened              bool
	SameAs, EarlierError                string
	Branch                              []struct{ ID, OpenedAfter, Item, Items, StartedAfter uint32 }
	Input, Output                       json.RawMessage
}

// readRecording returns the recording of a function from a file. If child is not empty, it selects that descendant.
func readRecording(path, child string) (*recording, error) {
	text, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	r := new(recording)
	switch err := json.Unmarshal(text, r); {
	case r.Format == recordingFormat && r.FormatVersion > recordingVersion: // Its members may have other types.
		return nil, fmt.Errorf("formatVersion is %d, but this SDK reads only up to %d; upgrade the SDK", r.FormatVersion, recordingVersion)
	case err != nil:
		return nil, fmt.Errorf("the file is not a valid recording: %w", err)
	case r.Format != recordingFormat || r.FormatVersion < 1:
		return nil, errors.New("the file is not a recording; create one with `pawl execution record ID`")
	}
	if child != "" {
		i := slices.IndexFunc(r.Children, func(c recording) bool { return c.Execution.ID == child })
		if i < 0 {
			return nil, fmt.Errorf("the recording has no child %s; create it with `pawl execution record ID --children`", child)
		}
		r = &r.Children[i]
	}
	if _, known := rulesByRelease[r.Rules]; !known && r.Rules != "" {
		return nil, fmt.Errorf("rules is %q, but this SDK knows only 0.3, 0.4 and 0.6; upgrade the SDK", r.Rules)
	}
	if !r.Execution.Function {
		return nil, fmt.Errorf("%s is not a function; test a JSON workflow with `pawl definition test --recording`", r.Execution.Name)
	}
	return r, nil
}

// maskedPaths returns the masked paths of each call by its reference name, and those of the execution under "".
func (r *recording) maskedPaths() map[string]pathSet {
	paths := make(map[string]pathSet)
	for _, m := range r.Masked {
		if m.Serial != 0 {
			continue
		}
		if paths[m.Ref] == nil {
			paths[m.Ref] = pathSet{}
		}
		paths[m.Ref][m.Path] = true
	}
	return paths
}

// result returns the result of a completed function, and its masked paths. The function's last attempt has the result
// if the definition's outputParameters have changed the execution's output.
func (r *recording) result() (string, pathSet) {
	output, serial := r.Execution.Output, uint32(0)
	for _, a := range slices.Backward(r.Attempts) {
		if a.Ref == functionRef {
			if a.Output != nil {
				output, serial = a.Output, a.Serial
			}
			break
		}
	}
	paths := pathSet{}
	for _, m := range r.Masked {
		if m.Serial == serial && (serial != 0 || m.Ref == "") {
			paths[m.Path] = true
		}
	}
	return string(output), paths
}

// record returns the call in the form that a worker reads from the cluster.
func (c *recordingCall) record() (*apiv1.RecordedCall, error) {
	kind := apiv1.CallKind(apiv1.CallKind_value["CALL_KIND_"+c.Kind])
	outcome, known := apiv1.RecordedCall_Outcome_value[cmp.Or(c.Outcome, "OPEN")]
	if kind == 0 || !known {
		return nil, fmt.Errorf("the call %s has the unknown kind or outcome %q, %q; upgrade the SDK", c.Ref, c.Kind, c.Outcome)
	}
	r := &apiv1.RecordedCall{
		Id: c.ID, Ref: c.Ref, Kind: kind, Name: c.Name, Digest: c.Digest, Outcome: apiv1.RecordedCall_Outcome(outcome), Entry: c.Entry,
		Output: string(c.Output), Reason: c.Reason, CompensatedBy: c.CompensatedBy, Request: c.Request,
		Compensation: c.Compensation, Cleanup: c.Cleanup, Unvalidated: c.Unvalidated,
		Strict: c.Strict, UnknownOutcome: c.UnknownOutcome, Refused: c.Refused, Retried: c.Retried, AfterFailure: c.AfterFailure, Handler: c.Handler,
		Orphaned:  c.Orphaned,
		Undecided: c.Undecided, SameAs: c.SameAs, Arrival: c.Arrival, DeliverAt: c.DeliverAt,
		NotHappened: c.NotHappened, EarlierError: c.EarlierError, AfterNewField: c.AfterNewField,
	}
	if keyIsSeparate(kind) {
		r.Key = c.Key
	}
	for _, l := range c.Branch {
		r.Branch = append(r.Branch, &apiv1.BranchLevel{Id: l.ID, OpenedAfter: l.OpenedAfter, Item: l.Item, Items: l.Items, StartedAfter: l.StartedAfter})
	}
	return r, nil
}

// pathSet holds paths such as input.cards.0.number, which comparisons ignore.
type pathSet map[string]bool

// absent represents a member or an element that only one of two compared values has.
type absent struct{}

// difference describes the first difference between two payloads at the path root, or returns "".
func (ignored pathSet) difference(root, actual, recorded string) string {
	if actual == recorded {
		return ""
	}
	return ignored.compare(root, decodeExact(actual), decodeExact(recorded))
}

func (ignored pathSet) compare(path string, actual, recorded any) string {
	if ignored[path] && actual != (absent{}) {
		return ""
	}
	switch a := actual.(type) {
	case map[string]any:
		if b, ok := recorded.(map[string]any); ok {
			return ignored.compareObjects(path, a, b)
		}
	case []any:
		if b, ok := recorded.([]any); ok {
			return ignored.compareLists(path, a, b)
		}
	case json.Number:
		if b, ok := recorded.(json.Number); ok && equalNumbers(a, b) {
			return ""
		}
	default:
		if actual == recorded {
			return ""
		}
	}
	return fmt.Sprintf("%s is %s, but was %s", path, showValue(actual), showValue(recorded))
}

func (ignored pathSet) compareObjects(path string, actual, recorded map[string]any) string {
	member := func(object map[string]any, key string) any {
		if value, ok := object[key]; ok {
			return value
		}
		return absent{}
	}
	all := maps.Clone(actual)
	maps.Copy(all, recorded)
	for _, key := range slices.Sorted(maps.Keys(all)) {
		if d := ignored.compare(path+"."+key, member(actual, key), member(recorded, key)); d != "" && key != typeHintsKey {
			return d
		}
	}
	return ""
}

func (ignored pathSet) compareLists(path string, actual, recorded []any) string {
	if len(actual) != len(recorded) {
		return fmt.Sprintf("the length of %s is %d, but was %d", path, len(actual), len(recorded))
	}
	for i := range actual {
		if d := ignored.compare(path+"."+strconv.Itoa(i), actual[i], recorded[i]); d != "" {
			return d
		}
	}
	return ""
}

// below returns the sorted paths that start at root.
func (ignored pathSet) below(root string) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(ignored)), func(path string) bool { return !strings.HasPrefix(path+".", root+".") })
}

func equalNumbers(a, b json.Number) bool {
	if a == b {
		return true
	}
	x, validX := new(big.Rat).SetString(string(a))
	y, validY := new(big.Rat).SetString(string(b))
	return validX && validY && x.Cmp(y) == 0
}

// decodeExact decodes a payload, and keeps all digits of its numbers.
func decodeExact(text string) (value any) {
	decoder := json.NewDecoder(strings.NewReader(cmp.Or(text, "{}")))
	decoder.UseNumber()
	_ = decoder.Decode(&value) // A payload is valid JSON.
	return value
}

func showValue(value any) string {
	if value == (absent{}) {
		return "missing"
	}
	text, _ := marshal(value) // The value has been decoded from JSON.
	if short := fmt.Sprintf("%.*s", maxShownValue, text); short != text {
		return short + "…"
	}
	return text
}
