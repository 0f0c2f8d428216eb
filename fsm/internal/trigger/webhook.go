package trigger

import (
	"bytes"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/internal/state"
)

// MaxWebhooks bounds the webhooks.
const MaxWebhooks = 1000

// PutWebhook creates or replaces a webhook.
func PutWebhook(s *state.State, c *command.PutWebhook) (command.Result, *command.Rejection) {
	h, problems := def.ParseWebhook(c.Source)
	if h == nil {
		return command.Result{}, command.Invalid(problems)
	}
	if rej := command.FirstRejection(command.CheckSettingName(h.Name), command.CheckName("secret", h.Secret, true)); rej != nil { // it is part of an address
		return command.Result{}, rej
	}
	key := state.ReceiverKey{List: state.ReceiveWebhook, Name: h.Name}
	old, known := s.Receivers.Get(key)
	switch {
	case known && bytes.Equal(old.Source.Raw, h.Source):
		return command.Result{Repeated: true}, nil
	case !known && CountReceivers(s, state.ReceiveWebhook) >= MaxWebhooks:
		return command.Result{}, state.RegistryFull(MaxWebhooks, "webhooks")
	}
	putReceiver(s, key, state.Receiver{Source: state.RawData(h.Source), Created: old.Created, Webhook: h})
	return command.Result{}, nil
}

// DeleteWebhook deletes a webhook.
func DeleteWebhook(s *state.State, c *command.DeleteWebhook) (command.Result, *command.Rejection) {
	if !s.Receivers.Drop(state.ReceiverKey{List: state.ReceiveWebhook, Name: c.Name}) {
		return command.Result{}, state.NotFound("webhook ", command.Quote(c.Name), " not found")
	}
	s.Emit(command.Event{Kind: command.ReceiverDeleted, Ref: c.Name})
	return command.Result{}, nil
}
