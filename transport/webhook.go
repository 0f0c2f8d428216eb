package transport

import (
	"bytes"
	"compress/gzip"
	"context"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"crypto/subtle"
	"encoding/base64"
	"encoding/hex"
	"io"
	"net/http"
	"strings"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/internal/charset"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/transport/document"
)

// PutWebhook registers a webhook.
func (x *handlers) PutWebhook(ctx context.Context, req *apiv1.PutWebhookRequest) (*apiv1.PutWebhookResponse, error) {
	source, err := sourceOf(req.Source)
	if err != nil {
		return nil, changeError(err)
	}
	h, problems := def.ParseWebhook(source)
	if h == nil {
		return nil, changeError(fsm.Invalid(problems))
	}
	out, err := x.s.change(ctx, req.RequestId, &fsm.PutWebhook{Source: source})
	if err != nil {
		return nil, err
	}
	return &apiv1.PutWebhookResponse{Name: h.Name, Position: out.Position.String()}, nil
}

// ListWebhooks gives all webhooks.
func (x *handlers) ListWebhooks(ctx context.Context, req *apiv1.ListWebhooksRequest) (*apiv1.ListWebhooksResponse, error) {
	all, at, err := listed(ctx, x.s, req.Read, fsm.View.Webhooks, webhook)
	return &apiv1.ListWebhooksResponse{Webhooks: all, Position: at}, err
}

func webhook(h *fsm.WebhookInfo) *apiv1.Webhook {
	return &apiv1.Webhook{Name: h.Name, Source: text(h.Source), Created: instant(h.Created), Updated: instant(h.Updated)}
}

// DeleteWebhook forgets a webhook.
func (x *handlers) DeleteWebhook(ctx context.Context, req *apiv1.DeleteWebhookRequest) (*apiv1.DeleteWebhookResponse, error) {
	at, err := x.s.changed(ctx, req.RequestId, &fsm.DeleteWebhook{Name: req.Name})
	return &apiv1.DeleteWebhookResponse{Position: at}, err
}

// deliver takes a delivery of a webhook and publishes its body. A sender that does not
// show the secret learns nothing, not even whether there is such a webhook.
func deliver(n *Node, w http.ResponseWriter, r *http.Request) {
	body, err := io.ReadAll(r.Body) // limitBody has bounded it
	if err != nil {
		n.refuse(w, r, bodyError(err))
		return
	}
	ctx := r.Context()
	v, err := n.gate.Linearizable(ctx)
	if err == nil {
		h, ok := v.Webhook(r.PathValue("name"))
		if !ok || !n.admits(v, h.Webhook, r.Header, body) {
			http.Error(w, "not verified", http.StatusUnauthorized)
			return
		}
		body, err = delivered(r.Header, body)
		if fault := fsm.BrokenMessage(body); err == nil && fault != "" && strings.Contains(r.Header.Get("Content-Type"), "json") {
			err = &fsm.Rejection{Code: fsm.Malformed, Message: "the Content-Type is JSON, but the body is not: " + fault}
		}
		if err == nil {
			err = n.publish(ctx, h.Webhook, r.Header.Get(h.IDHeader), body)
		}
	}
	if err == nil {
		w.WriteHeader(http.StatusNoContent)
		return
	}
	f := Describe(n.noted(err))
	if after := f.RetrySeconds(); after != "" {
		w.Header().Set("Retry-After", after)
	}
	http.Error(w, f.Message, f.HTTP)
}

// delivered gives the text of a delivery. Its sender has signed it as it was sent, packed
// perhaps, so it is unpacked here only.
func delivered(header http.Header, body []byte) ([]byte, error) {
	if packing := strings.ToLower(header.Get("Content-Encoding")); packing == "gzip" || packing == "x-gzip" {
		from, err := gzip.NewReader(bytes.NewReader(body))
		if err == nil {
			body, err = document.Read(from, MaxRequestBytes)
		}
		if err != nil {
			return nil, bodyError(unpackFault(err))
		}
	}
	kind := strings.ToLower(header.Get("Content-Type"))
	if text, err := charset.Text(body); err == nil {
		body = text
	} else if strings.Contains(kind, "json") && !strings.Contains(kind, "charset") {
		return nil, &fsm.Rejection{Code: fsm.Malformed, Message: "the body cannot be read: " + err.Error()}
	}
	return readable(header.Get("Content-Type"), body), nil
}

func (n *Node) publish(ctx context.Context, h *def.Webhook, id string, body []byte) error {
	if id == "" {
		id = rand.Text()
	}
	// The sender has no subject: the webhook's secret has authorised the delivery.
	_, err := n.propose(ctx, byConnect, proposal{body: &fsm.PublishEvent{Event: "webhook:" + h.Name, ID: id, Payload: body}, internal: true})
	return err
}

// admits reports whether a delivery shows that its sender knows the secret. A secret
// that is not set admits nobody.
func (n *Node) admits(v fsm.View, h *def.Webhook, header http.Header, body []byte) bool {
	secret, _, err := v.Secret(h.Secret, n.deps.Secrets.Open)
	if err != nil {
		n.deps.Log.Warn("failed to decrypt a webhook's secret", "webhook", h.Name, "err", err)
		return false
	}
	return secret != "" && validSignature(h.Verifier, secret, header.Get(h.Header), body)
}

// validSignature reports whether the header value of a delivery proves knowledge of the secret.
func validSignature(verifier def.Verifier, secret, shown string, body []byte) bool {
	if verifier == def.ByHeader {
		return subtle.ConstantTimeCompare([]byte(shown), []byte(secret)) == 1
	}
	shown = strings.TrimPrefix(shown, "sha256=")
	mac, err := hex.DecodeString(shown)
	if err != nil {
		if mac, err = base64.StdEncoding.DecodeString(shown); err != nil {
			return false
		}
	}
	want := hmac.New(sha256.New, []byte(secret))
	want.Write(body)
	return hmac.Equal(mac, want.Sum(nil))
}
