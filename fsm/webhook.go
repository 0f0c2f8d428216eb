package fsm

import (
	"bytes"
	"iter"

	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/store"
)

// MaxWebhooks bounds the webhooks.
const MaxWebhooks = 1000

// PutWebhook registers a webhook, in the place of one of its name.
type PutWebhook struct{ Source []byte }

// DeleteWebhook forgets a webhook.
type DeleteWebhook struct{ Name string }

func (c *PutWebhook) document() []byte { return c.Source }

func (c *PutWebhook) fields(f *store.Codec)    { f.Bytes(1, &c.Source) }
func (c *DeleteWebhook) fields(f *store.Codec) { store.Str(f, 1, &c.Name) }
func (c *PutWebhook) validate() *Rejection     { return checkSource(c.Source) }

func (c *DeleteWebhook) validate() *Rejection { return checkName("name", c.Name, true) }

func (s *State) doPutWebhook(c *PutWebhook) (Result, *Rejection) {
	h, problems := def.ParseWebhook(c.Source)
	if h == nil {
		return Result{}, Invalid(problems)
	}
	if rej := first(checkSettingName(h.Name), checkName("secret", h.Secret, true)); rej != nil { // it is part of an address
		return Result{}, rej
	}
	key := receiverKey{list: receiveWebhook, name: h.Name}
	old, known := s.receivers.Get(key)
	switch {
	case known && bytes.Equal(old.source.raw, h.Source):
		return Result{Repeated: true}, nil
	case !known && s.receiversOf(receiveWebhook) >= MaxWebhooks:
		return Result{}, crowded(MaxWebhooks, "webhooks")
	}
	s.putReceiver(key, receiver{source: raw(h.Source), created: old.created, webhook: h})
	return Result{}, nil
}

func (s *State) doDeleteWebhook(c *DeleteWebhook) (Result, *Rejection) {
	if !s.receivers.Drop(receiverKey{list: receiveWebhook, name: c.Name}) {
		return Result{}, notFound("webhook ", quote(c.Name), " not found")
	}
	s.emit(Event{Kind: ReceiverDeleted, Ref: c.Name})
	return Result{}, nil
}

// WebhookInfo is a webhook as readers see it. Its secret is named, not shown.
type WebhookInfo struct {
	*def.Webhook
	Created, Updated Millis
}

// Webhook gives a webhook.
func (v View) Webhook(name string) (WebhookInfo, bool) {
	x, ok := stateOf(v).receivers.Get(receiverKey{list: receiveWebhook, name: name})
	return WebhookInfo{Webhook: x.webhook, Created: x.created, Updated: x.updated}, ok
}

// Webhooks gives all webhooks by name.
//
//go:noinline
func (v View) Webhooks() iter.Seq[WebhookInfo] {
	return func(yield func(WebhookInfo) bool) {
		for k := range stateOf(v).receivers.From(receiverKey{list: receiveWebhook}) {
			if k.list != receiveWebhook {
				return
			}
			if x, ok := v.Webhook(k.name); ok && !yield(x) {
				return
			}
		}
	}
}
