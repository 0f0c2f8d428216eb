package keydir

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/pawlhq/pawl/internal/keyring"
	"github.com/pawlhq/pawl/internal/keyring/ca"
)

// Kind selects the keys that a rotation changes.
type Kind string

// The kinds of keys. Their values appear in messages.
const (
	ClusterKey Kind = "cluster key"
	CA         Kind = "CA"
)

// IDs returns the ids of one kind, starting with the primary one.
func (c *Contents) IDs(kind Kind) (ids []string) {
	if kind == CA {
		for _, a := range c.Authorities {
			ids = append(ids, a.ID())
		}
		return ids
	}
	for _, id := range c.Ring.IDs() {
		ids = append(ids, id.String())
	}
	return ids
}

// Add appends a new cluster key or CA, and returns its id. It is accepted, but not used yet.
func (c *Contents) Add(kind Kind) (id string, err error) {
	limit := keyring.MaxKeys
	if kind == CA {
		limit = ca.MaxAuthorities
	}
	if len(c.IDs(kind)) >= limit {
		return "", fmt.Errorf("the directory already has %d %ss, which is the limit; retire one first", limit, kind)
	}
	if kind == CA {
		authority, err := ca.New(time.Now())
		if err != nil {
			return "", err
		}
		c.Authorities = append(c.Authorities, authority)
		return authority.ID(), nil
	}
	key := keyring.NewKey()
	return key.String(), c.setKeys(append(c.Ring.Keys(), key))
}

// Promote makes a cluster key or CA the primary one, and returns its id. An empty id selects the only
// one that is not primary.
func (c *Contents) Promote(kind Kind, id string) (string, error) {
	i, err := c.findSecondary(kind, id, "is already primary")
	if err != nil {
		return "", err
	}
	id = c.IDs(kind)[i]
	if kind == CA {
		c.Authorities = moveToFront(c.Authorities, i)
		return id, nil
	}
	return id, c.setKeys(moveToFront(c.Ring.Keys(), i))
}

// Retire removes a cluster key or CA that is not primary, and returns its id. An empty id selects the
// only one. Edit saves a retired cluster key in RetiredFile.
func (c *Contents) Retire(kind Kind, id string) (string, error) {
	i, err := c.findSecondary(kind, id, "is primary; promote another one first")
	if err != nil {
		return "", err
	}
	id = c.IDs(kind)[i]
	if kind == CA {
		c.Authorities = slices.Delete(c.Authorities, i, i+1)
		return id, nil
	}
	c.retired = append(c.retired, c.Ring.Keys()[i])
	return id, c.setKeys(slices.Delete(c.Ring.Keys(), i, i+1))
}

func (c *Contents) findSecondary(kind Kind, id, ifPrimary string) (int, error) {
	ids := c.IDs(kind)
	i := slices.Index(ids, id)
	switch {
	case i > 0:
		return i, nil
	case i == 0:
		return 0, fmt.Errorf("%s %s %s", kind, id, ifPrimary)
	case id != "": // The argument is not repeated, because it could be a key that was pasted by mistake.
		return 0, fmt.Errorf("no %s has this id; the ids are: %s", kind, strings.Join(ids, ", "))
	case len(ids) == 1:
		return 0, fmt.Errorf("%s %s is the only one; add another one first", kind, ids[0])
	case len(ids) > 2:
		return 0, fmt.Errorf("several %ss are not primary; pass one of these ids: %s", kind, strings.Join(ids[1:], ", "))
	}
	return 1, nil
}

func (c *Contents) setKeys(keys []keyring.Key) error {
	ring, err := keyring.New(keys...)
	if err == nil {
		c.Ring = ring
	}
	return err
}

func moveToFront[T any](list []T, i int) []T { return slices.Concat(list[i:i+1], list[:i], list[i+1:]) }
