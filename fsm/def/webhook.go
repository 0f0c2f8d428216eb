package def

import (
	"slices"

	"github.com/pawlhq/pawl/fsm/expr"
)

// Verifier says how a webhook's deliveries show that they know its secret.
type Verifier uint8

// The verifiers.
const (
	ByHeader Verifier = 1 + iota // a header has the secret
	ByHMAC                       // a header has the HMAC-SHA256 of the body
)

// Webhook is a door through which a service outside publishes messages.
type Webhook struct {
	Source   []byte // as written, byte for byte
	Name     string
	Verifier Verifier
	Header   string // that Verifier looks at
	Secret   string // name of the secret
	IDHeader string // header that tells deliveries apart; may be empty
	// receivers are the definitions whose WAIT_FOR_WEBHOOK steps it is for, with their
	// version or 0 for any; nil for all.
	receivers []Receiver
}

// Receiver is a definition that a webhook is for.
type Receiver struct {
	Name    string
	Version int32
}

// Receives reports whether steps of a definition may be ended by what the webhook brings.
func (w *Webhook) Receives(name string, version int32) bool {
	return w.receivers == nil || slices.Contains(w.receivers, Receiver{name, version}) || slices.Contains(w.receivers, Receiver{name, 0})
}

var webhookFields = []field{
	{"name", text},
	{"description", text},
	{"verifier", text},
	{"header", text},
	{"secret", text},
	{"idHeader", text},
	{receivers, object},
}

// receivers is the field that names definitions, as in Conductor.
const receivers = "receiverWorkflowNamesToVersions"

// ParseWebhook reads one webhook. It returns the webhook, or everything that is wrong
// with it; then the webhook is nil.
func ParseWebhook(src []byte) (*Webhook, []Problem) {
	var r report
	raw := r.document(src)
	if raw == nil {
		return nil, r.problems
	}
	rec := r.record(nil, raw, webhookFields)
	w := &Webhook{Source: raw, Name: rec.text("name"), Header: rec.text("header"), Secret: rec.text("secret"), IDHeader: rec.text("idHeader")}
	if expr.KindOf(raw) != expr.Map {
		return nil, r.problems
	}
	switch by := rec.text("verifier"); by {
	case "header":
		w.Verifier = ByHeader
	case "hmac-sha256":
		w.Verifier = ByHMAC
	default:
		r.add(rootField("verifier"), "found "+quote(by)+", allowed are header and hmac-sha256; without a verifier, anyone could call the webhook")
	}
	for _, need := range []struct{ name, what, value string }{
		{"name", "the last segment of the webhook's URL", w.Name},
		{"header", "the header that the verifier checks", w.Header},
		{"secret", "the name of the secret shared with the sender", w.Secret},
	} {
		if need.value == "" {
			r.add(rootField(need.name), "is required: "+need.what)
		}
	}
	w.receivers = r.receivers(rec.raw(receivers))
	if len(r.problems) > 0 {
		return nil, r.problems
	}
	return w, nil
}

// receivers reads which definitions a webhook is for: names with a version each, or null for
// any.
func (r *report) receivers(raw []byte) []Receiver {
	var list []Receiver
	for name, v := range expr.Members(raw) {
		n, ok := intOf(v)
		if expr.KindOf(v) == expr.Null {
			n, ok = 0, true
		}
		if !ok || n != int64(int32(n)) || n < 0 {
			r.add(rootField(receivers).member(name), "found "+describe(v)+", allowed is a version, or null for any")
		}
		list = append(list, Receiver{name, int32(n)})
	}
	return list
}
