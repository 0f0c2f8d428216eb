package command

import "github.com/pawlhq/pawl/fsm/store"

// PutWebhook registers a webhook, in the place of one of its name.
type PutWebhook struct{ Source []byte }

func (c *PutWebhook) document() []byte { return c.Source }

func (c *PutWebhook) fields(f *store.Codec) { f.Bytes(1, &c.Source) }

func (c *PutWebhook) validate() *Rejection { return checkSource(c.Source) }

// DeleteWebhook forgets a webhook.
type DeleteWebhook struct{ Name string }

func (c *DeleteWebhook) fields(f *store.Codec) { store.Str(f, 1, &c.Name) }

func (c *DeleteWebhook) validate() *Rejection { return CheckName("name", c.Name, true) }
