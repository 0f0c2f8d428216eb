package broker

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"time"

	"github.com/pawlhq/pawl/builtin/web"
)

// Invoke posts a signed message to a webhook sink, and returns the status and up to 64 KiB of the response. Unlike
// Publish, it waits until ctx ends, and requires the integration to have a secret.
func (p *Publisher) Invoke(ctx context.Context, sink, id string, body []byte) (status int, response []byte, err error) {
	s, err := ParseSink(sink)
	if err != nil {
		return 0, nil, err
	}
	i, err := p.integration(ctx, s.Integration)
	if err == nil && (i.Type != "webhook" || i.Configuration.Text("secret") == "") {
		err = fmt.Errorf("integration %s must have the type webhook and a secret", i.Name)
	}
	var w *webhook
	if err == nil {
		w, err = newWebhook(i, p.invoker)
	}
	if err != nil {
		return 0, nil, fmt.Errorf(`%w; configure it with "pawl integration put FILE"`, err)
	}
	if status, response, err = w.invoke(ctx, s.Rest, Message{ID: id, Body: body}); err != nil {
		return 0, nil, fmt.Errorf("no response from the endpoint: %w", web.Cause(err))
	}
	return status, response, nil
}

func (w *webhook) invoke(ctx context.Context, path string, m Message) (int, []byte, error) {
	u, err := web.Below(w.url, path)
	if err != nil {
		return 0, nil, err
	}
	r, err := w.request(ctx, http.MethodPost, u, m.Body)
	if err != nil {
		return 0, nil, err
	}
	r.Close = true // An idle connection may lead to a frozen process.
	r.Header.Set("Content-Type", "application/json")
	sign(r.Header, w.of.Configuration.Text("secret"), m, time.Now())
	res, err := w.client.Do(r)
	if err != nil {
		return 0, nil, err
	}
	defer res.Body.Close()
	body, err := io.ReadAll(io.LimitReader(res.Body, maxAnswer))
	return res.StatusCode, body, err
}
