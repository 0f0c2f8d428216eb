package service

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
	"encoding/json"
	"io"
	"mime"
	"mime/multipart"
	"net/http"
	"net/url"
	"strings"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/internal/charset"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/transport/document"
	"github.com/pawlhq/pawl/transport/internal/gate"
	"github.com/pawlhq/pawl/transport/internal/node"
	"github.com/pawlhq/pawl/transport/internal/wire"
)

// PutWebhook registers a webhook.
func (x *handlers) PutWebhook(ctx context.Context, req *apiv1.PutWebhookRequest) (*apiv1.PutWebhookResponse, error) {
	source, err := sourceOf(req.Source)
	if err != nil {
		return nil, wire.ChangeError(err)
	}
	h, problems := def.ParseWebhook(source)
	if h == nil {
		return nil, wire.ChangeError(fsm.Invalid(problems))
	}
	out, err := x.node.Change(ctx, req.RequestId, &fsm.PutWebhook{Source: source})
	if err != nil {
		return nil, err
	}
	return &apiv1.PutWebhookResponse{Name: h.Name, Position: out.Position.String()}, nil
}

// ListWebhooks gives all webhooks.
func (x *handlers) ListWebhooks(ctx context.Context, req *apiv1.ListWebhooksRequest) (*apiv1.ListWebhooksResponse, error) {
	all, at, err := listed(ctx, x.node, req.Read, fsm.View.Webhooks, webhook)
	return &apiv1.ListWebhooksResponse{Webhooks: all, Position: at}, err
}

func webhook(h *fsm.WebhookInfo) *apiv1.Webhook {
	return &apiv1.Webhook{Name: h.Name, Source: wire.Text(h.Source), Created: wire.Timestamp(h.Created), Updated: wire.Timestamp(h.Updated)}
}

// DeleteWebhook forgets a webhook.
func (x *handlers) DeleteWebhook(ctx context.Context, req *apiv1.DeleteWebhookRequest) (*apiv1.DeleteWebhookResponse, error) {
	at, err := changed(ctx, x.node, req.RequestId, &fsm.DeleteWebhook{Name: req.Name})
	return &apiv1.DeleteWebhookResponse{Position: at}, err
}

// ServeWebhook takes a delivery of a webhook and publishes its body. A sender that does not
// show the secret learns nothing, not even whether there is such a webhook.
func ServeWebhook(n *node.Node, w http.ResponseWriter, r *http.Request) {
	body, err := io.ReadAll(r.Body) // limitBody has bounded it
	if err != nil {
		n.Refuse(w, r, wire.BodyError(err))
		return
	}
	ctx := r.Context()
	v, err := n.Gate.Linearizable(ctx)
	if err == nil {
		h, ok := v.Webhook(r.PathValue("name"))
		if !ok || !admits(n, v, h.Webhook, r.Header, body) {
			http.Error(w, "not verified", http.StatusUnauthorized)
			return
		}
		body, err = delivered(r.Header, body)
		if fault := fsm.BrokenMessage(body); err == nil && fault != "" && strings.Contains(r.Header.Get("Content-Type"), "json") {
			err = &fsm.Rejection{Code: fsm.Malformed, Message: "the Content-Type is JSON, but the body is not: " + fault}
		}
		if err == nil {
			err = publish(ctx, n, h.Webhook, r.Header.Get(h.IDHeader), body)
		}
	}
	if err == nil {
		w.WriteHeader(http.StatusNoContent)
		return
	}
	f := wire.Describe(n.LogInternal(err))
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
			body, err = document.Read(from, wire.MaxRequestBytes)
		}
		if err != nil {
			return nil, wire.BodyError(wire.UnpackFault(err))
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

func publish(ctx context.Context, n *node.Node, h *def.Webhook, id string, body []byte) error {
	if id == "" {
		id = rand.Text()
	}
	// The sender has no subject: the webhook's secret has authorised the delivery.
	_, err := n.Propose(ctx, node.ByConnect, gate.Proposal{Body: &fsm.PublishEvent{Event: "webhook:" + h.Name, ID: id, Payload: body}, Internal: true})
	return err
}

// admits reports whether a delivery shows that its sender knows the secret. A secret
// that is not set admits nobody.
func admits(n *node.Node, v fsm.View, h *def.Webhook, header http.Header, body []byte) bool {
	secret, _, err := v.Secret(h.Secret, n.Deps.Secrets.Open)
	if err != nil {
		n.Deps.Log.Warn("failed to decrypt a webhook's secret", "webhook", h.Name, "err", err)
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

// readable gives the body of a delivery so that handlers can name what is in it: a form
// becomes an object, and all else is text in UTF-8. What is JSON stays, whatever its type
// says: curl -d sends it as a form.
func readable(contentType string, body []byte) []byte {
	media, parameters, _ := mime.ParseMediaType(contentType) // one that is wrong says nothing
	text := charset.Guess(contentType, body)
	if json.Valid(text) {
		return text
	}
	f := form{}
	switch {
	case media == "application/x-www-form-urlencoded" && bytes.IndexByte(body, '=') > 0:
		f.readPairs(string(body), "text/plain; charset="+parameters["charset"])
	case media == "multipart/form-data" && f.readParts(multipart.NewReader(bytes.NewReader(body), parameters["boundary"])):
	default:
		return text
	}
	return f.document()
}

// form has what is sent under each name.
type form map[string][]any

// readPairs reads names and values as browsers write them. What is not encoded as it
// should be is taken as it is.
func (f form) readPairs(body, contentType string) {
	plain := func(text string) string {
		if decoded, err := url.QueryUnescape(text); err == nil {
			text = decoded
		}
		return string(charset.Guess(contentType, []byte(text)))
	}
	for pair := range strings.SplitSeq(strings.TrimSpace(body), "&") {
		if name, value, _ := strings.Cut(pair, "="); pair != "" {
			f[plain(name)] = append(f[plain(name)], plain(value))
		}
	}
}

// readParts reads a form in parts, of which some may be files. It reports whether it is
// one.
func (f form) readParts(parts *multipart.Reader) bool {
	for {
		p, err := parts.NextPart()
		if err != nil {
			return err == io.EOF && len(f) > 0 //nolint:errorlint // the end as such
		}
		content, err := io.ReadAll(p)
		if err != nil {
			return false
		}
		var value any = string(charset.Guess(p.Header.Get("Content-Type"), content))
		if p.FileName() != "" {
			value = map[string]string{"filename": p.FileName(), "contentType": p.Header.Get("Content-Type"),
				"content": base64.StdEncoding.EncodeToString(content)}
		}
		f[p.FormName()] = append(f[p.FormName()], value)
	}
}

// document gives a form as JSON: a list where a name has several values. One that has
// nothing but a payload is only a cover for it, as GitHub and Slack send it.
func (f form) document() []byte {
	if p := f["payload"]; len(f) == 1 && len(p) == 1 {
		if text, ok := p[0].(string); ok && json.Valid([]byte(text)) && strings.ContainsAny(text[:1], "{[ \t\r\n") {
			return []byte(text)
		}
	}
	members := map[string]any{}
	for name, values := range f {
		members[name] = values
		if len(values) == 1 {
			members[name] = values[0]
		}
	}
	raw, err := json.Marshal(members)
	if err != nil {
		panic("transport: a form of texts is no JSON: " + err.Error())
	}
	return raw
}
