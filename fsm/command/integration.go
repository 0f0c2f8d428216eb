package command

import "github.com/pawlhq/pawl/fsm/store"

// MaxIntegration limits the document of an integration, in bytes. It is large enough for certificates.
const MaxIntegration = 64 << 10

// PutIntegration registers an integration, or changes the one of its name.
type PutIntegration struct{ Source []byte }

func (c *PutIntegration) document() []byte { return c.Source }

func (c *PutIntegration) fields(f *store.Codec) { f.Bytes(1, &c.Source) }

func (c *PutIntegration) validate() *Rejection {
	switch n := len(c.Source); {
	case n == 0:
		return BadField("source", "must not be empty")
	case n > MaxIntegration:
		return Reject(TooLarge, "the integration takes ", Itoa(int64(n)), " bytes; at most ", Itoa(MaxIntegration), " are allowed")
	}
	return nil
}

// DeleteIntegration forgets an integration. Sinks that name it fail from then on.
type DeleteIntegration struct{ Name string }

func (c *DeleteIntegration) fields(f *store.Codec) { store.Str(f, 1, &c.Name) }

func (c *DeleteIntegration) validate() *Rejection { return CheckName("name", c.Name, true) }
