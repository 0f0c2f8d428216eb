package view

import (
	"iter"

	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// WebhookInfo is a webhook as readers see it. Its secret is named, not shown.
type WebhookInfo struct {
	*def.Webhook
	Created, Updated types.Millis
}

// Webhook gives a webhook.
func (v View) Webhook(name string) (WebhookInfo, bool) {
	x, ok := StateOf(v).Receivers.Get(state.ReceiverKey{List: state.ReceiveWebhook, Name: name})
	return WebhookInfo{Webhook: x.Webhook, Created: x.Created, Updated: x.Updated}, ok
}

// Webhooks gives all webhooks by name.
//
//go:noinline
func (v View) Webhooks() iter.Seq[WebhookInfo] {
	return func(yield func(WebhookInfo) bool) {
		for k := range StateOf(v).Receivers.From(state.ReceiverKey{List: state.ReceiveWebhook}) {
			if k.List != state.ReceiveWebhook {
				return
			}
			if x, ok := v.Webhook(k.Name); ok && !yield(x) {
				return
			}
		}
	}
}
