package conductor

import (
	"errors"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/expr"
)

// WebhookConfig is a webhook. Its id is its name, and the last part of its address,
// /webhook/{id}.
type WebhookConfig struct {
	ID       string `json:"id,omitempty"`
	Name     string `json:"name"`
	Verifier string `json:"verifier"`
	// Headers has the one header that HEADER_BASED looks at, and its value.
	Headers map[string]string `json:"headers,omitempty"`
	// HeaderKey and SecretValue are for SIGNATURE_BASED and HMAC_BASED, which are the same
	// here: the header has the HMAC-SHA256 of the body.
	HeaderKey   string `json:"headerKey,omitempty"`
	SecretValue string `json:"secretValue,omitempty"`
	// WorkflowsToStart has versions by name, 0 for the latest. Their input has the message under
	// that name.
	WorkflowsToStart map[string]Whole `json:"workflowsToStart,omitempty"`
	// Receivers are the definitions whose WAIT_FOR_WEBHOOK steps it may end, all when there
	// are none here.
	Receivers      map[string]Whole `json:"receiverWorkflowNamesToVersions,omitempty"`
	SourcePlatform string           `json:"sourcePlatform,omitempty"`
	Expression     string           `json:"expression,omitempty"`
}

func webhookRoutes() []route {
	return []route{
		{method: "POST", path: "/metadata/webhook", about: "Register a webhook", does: reads((*API).putWebhook), tells: WebhookConfig{}},
		{method: "GET", path: "/metadata/webhook", about: "List webhooks, without their secrets", does: does((*API).listWebhooks), tells: []WebhookConfig{}},
		{method: "GET", path: "/metadata/webhook/{id}", about: "Get a webhook, without its secret", does: does((*API).getWebhook), tells: WebhookConfig{}},
		{method: "PUT", path: "/metadata/webhook/{id}", about: "Replace a webhook", does: reads((*API).putWebhook), tells: WebhookConfig{}},
		{method: "DELETE", path: "/metadata/webhook/{id}", about: "Delete a webhook, with its secret and its event handler", does: does((*API).deleteWebhook)},
	}
}

// Of a webhook NAME, webhook-NAME is the secret, and the handler that starts workflows.
const ofWebhook = "webhook-"

// hidden stands where a secret is. Sent back, it leaves the secret as it is.
const hidden = "***"

// header gives the header that a delivery is known by and the secret that it shows.
func (w *WebhookConfig) header() (verifier, header, secret string, err error) {
	switch w.Verifier {
	case "HEADER_BASED":
		if len(w.Headers) != 1 {
			return "", "", "", badRequest("headers: want one header that has the secret, with its value")
		}
		for header, secret = range w.Headers {
		}
		return "header", header, secret, nil
	case "SIGNATURE_BASED", "HMAC_BASED":
		return "hmac-sha256", w.HeaderKey, w.SecretValue, nil
	case "SLACK_BASED", "STRIPE", "TWITTER", "SENDGRID":
		return "", "", "", absent("There is no verifier " + w.Verifier + ": use HEADER_BASED or HMAC_BASED")
	}
	return "", "", "", badRequest("verifier: want HEADER_BASED, SIGNATURE_BASED or HMAC_BASED")
}

func (a *API) putWebhook(c *call, w WebhookConfig) (any, error) {
	if id, given := c.path["id"]; given {
		w.Name = id
	}
	verifier, header, secret, err := w.header()
	if err == nil && w.Expression != "" {
		err = absent("expression: register an event handler for webhook:" + w.Name + " with a condition")
	}
	if err != nil {
		return nil, err
	}
	kept := ofWebhook + w.Name
	if secret == hidden {
		v, err := a.view(c)
		if err != nil {
			return nil, err
		}
		before, ok := v.Webhook(w.Name)
		if !ok {
			return nil, badRequest("the secret is masked, and there is no webhook " + w.Name + " that has it")
		}
		kept = before.Secret
	}
	document := map[string]any{"name": w.Name, "verifier": verifier, "header": header, "secret": kept}
	if len(w.Receivers) > 0 {
		document["receiverWorkflowNamesToVersions"] = w.Receivers
	}
	source, err := encode(document)
	if err != nil {
		return nil, err
	}
	if _, found := def.ParseWebhook(source); len(found) > 0 {
		return nil, fsm.Invalid(found)
	}
	if secret == "" {
		return nil, badRequest("the webhook's secret must not be empty")
	}
	if secret != hidden {
		if _, err := a.change(c, &fsm.PutSecret{Name: ofWebhook + w.Name, Value: secret}); err != nil {
			return nil, err
		}
	}
	if err := a.startBy(c, &w); err != nil {
		return nil, err
	}
	out, err := a.change(c, &fsm.PutWebhook{Source: source})
	if err != nil {
		return nil, err
	}
	v, err := a.deps.Views.At(c.ctx, out.Position.Index)
	if err != nil {
		return nil, err
	}
	h, ok := v.Webhook(w.Name)
	if !ok {
		return nil, noWebhook(w.Name)
	}
	return showWebhook(v, &h), nil
}

// startBy has an event handler start the workflows of a webhook, or none when it has none.
func (a *API) startBy(c *call, w *WebhookConfig) error {
	if len(w.WorkflowsToStart) == 0 {
		return a.forget(c, &fsm.DeleteHandler{Name: ofWebhook + w.Name})
	}
	var actions []any
	for name, version := range w.WorkflowsToStart {
		start := map[string]any{"name": name, "input": map[string]string{"message": "${$}"}}
		if version > 0 {
			start["version"] = version
		}
		actions = append(actions, map[string]any{"action": "start_workflow", "start_workflow": start})
	}
	source, err := encode(map[string]any{"name": ofWebhook + w.Name, "event": "webhook:" + w.Name, "active": true, "actions": actions})
	if err != nil {
		return err
	}
	_, err = a.change(c, &fsm.PutHandler{Source: source})
	return err
}

// forget deletes what may not be there.
func (a *API) forget(c *call, body fsm.Body) error {
	_, err := a.change(c, body)
	var rejected *fsm.Rejection
	if errors.As(err, &rejected) && rejected.Code == fsm.NotFound {
		return nil
	}
	return err
}

func noWebhook(name string) error { return notFound("No such webhook: " + name) }

func showWebhook(v fsm.View, h *fsm.WebhookInfo) WebhookConfig {
	w := WebhookConfig{ID: h.Name, Name: h.Name}
	if h.Verifier == def.ByHeader {
		w.Verifier, w.Headers = "HEADER_BASED", map[string]string{h.Header: hidden}
	} else {
		w.Verifier, w.HeaderKey, w.SecretValue = "HMAC_BASED", h.Header, hidden
	}
	if receivers, ok := expr.Get(h.Source, "receiverWorkflowNamesToVersions"); ok {
		w.Receivers = map[string]Whole{}
		for name, version := range expr.Members(receivers) {
			w.Receivers[name] = wholeOf(version)
		}
	}
	starter, ok := v.Handler(ofWebhook + h.Name)
	if !ok {
		return w
	}
	w.WorkflowsToStart = map[string]Whole{}
	actions, _ := expr.Get(starter.Source, "actions")
	for action := range expr.Elements(actions) {
		start, _ := expr.Get(action, "start_workflow")
		version, _ := expr.Get(start, "version")
		w.WorkflowsToStart[nameOf(start)] = wholeOf(version)
	}
	return w
}

// wholeOf reads a number that was looked at when it was registered; none is 0.
func wholeOf(raw []byte) (n Whole) {
	if len(raw) > 0 {
		_ = n.UnmarshalJSON(raw)
	}
	return n
}

func (a *API) listWebhooks(c *call) (any, error) {
	v, err := a.view(c)
	if err != nil {
		return nil, err
	}
	all := []WebhookConfig{}
	for h := range v.Webhooks() {
		all = append(all, showWebhook(v, &h))
	}
	return all, nil
}

func (a *API) getWebhook(c *call) (any, error) {
	v, err := a.view(c)
	if err != nil {
		return nil, err
	}
	h, ok := v.Webhook(c.path["id"])
	if !ok {
		return nil, noWebhook(c.path["id"])
	}
	return showWebhook(v, &h), nil
}

func (a *API) deleteWebhook(c *call) (any, error) {
	name := c.path["id"]
	if _, err := a.change(c, &fsm.DeleteWebhook{Name: name}); err != nil {
		return nil, err
	}
	if err := a.forget(c, &fsm.DeleteHandler{Name: ofWebhook + name}); err != nil {
		return nil, err
	}
	return empty{}, a.forget(c, &fsm.DeleteSecret{Name: ofWebhook + name})
}
