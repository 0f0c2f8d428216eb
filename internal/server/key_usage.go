package server

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/pawlhq/pawl/builtin"
	"github.com/pawlhq/pawl/cluster"
	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/internal/keyring"
	"github.com/pawlhq/pawl/transport"
)

// keyUsage lists the keys of the members and of the stored secrets, each with the reasons not to retire it.
// It returns nil if the responding node has no cluster key.
func keyUsage(members []cluster.MemberStatus, view func() fsm.View) (keys []transport.ClusterKey) {
	if !slices.ContainsFunc(members, func(m cluster.MemberStatus) bool { return m.Self && len(m.KeyIDs) > 0 }) {
		return nil
	}
	secrets := map[string]int{}
	var ids []string
	for _, m := range members {
		ids = append(ids, keyIDStrings(slices.Concat(m.KeyIDs, m.NeededKeyIDs))...)
	}
	for v := range view().EachNamespace() {
		for _, encrypted := range v.Sealed() {
			secrets[builtin.SecretKeyID(encrypted)]++
		}
		for _, encrypted := range v.InternalSecrets() {
			if id := builtin.SecretKeyID(encrypted); slices.Contains(ids, id) { // an operator cannot replace them after a key is lost
				secrets[id]++
			}
		}
	}
	for _, id := range append(ids, slices.Sorted(maps.Keys(secrets))...) {
		if !slices.ContainsFunc(keys, func(k transport.ClusterKey) bool { return k.ID == id }) {
			keys = append(keys, transport.ClusterKey{ID: id, InUse: keyUses(id, members, secrets[id])})
		}
	}
	return keys
}

// keyUses returns the reasons not to retire a key.
func keyUses(id string, members []cluster.MemberStatus, secrets int) (uses []string) {
	var primary, down, files []string
	for _, m := range members {
		switch {
		case len(m.KeyIDs) > 0 && m.KeyIDs[0].String() == id:
			primary = append(primary, nameOf(m.ID))
		case !m.Alive:
			down = append(down, nameOf(m.ID))
		case slices.Contains(keyIDStrings(m.NeededKeyIDs), id):
			files = append(files, nameOf(m.ID))
		}
	}
	switch {
	case len(primary) == len(members):
		uses = append(uses, "primary key of all nodes")
	case len(primary) > 0:
		uses = append(uses, "primary key of "+nodeList(primary))
	}
	if len(down) > 0 {
		uses = append(uses, "may be needed by unreachable "+nodeList(down))
	}
	if len(files) > 0 {
		uses = append(uses, "needed by ca.key or datakeys of "+nodeList(files))
	}
	switch {
	case secrets == 1:
		uses = append(uses, "encrypts 1 secret")
	case secrets > 1:
		uses = append(uses, fmt.Sprintf("encrypts %d secrets", secrets))
	}
	return uses
}

func nodeList(names []string) string {
	if len(names) == 1 {
		return "node " + names[0]
	}
	return "nodes " + strings.Join(names, ", ")
}

func keyIDStrings(ids []keyring.ID) (texts []string) {
	for _, id := range ids {
		texts = append(texts, id.String())
	}
	return texts
}
