package doctor

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

const copyKeysFix = "give every node the same keys, but keep each node's primary key, which encrypts its data: docs/keys.md#nodes-with-different-keys"

// clusterKeys adds findings about nodes whose cluster keys differ.
func (r *Report) clusterKeys(best *node, nodes []*node) {
	rings, keyless := memberKeys(best, nodes)
	if len(rings) == 0 {
		return
	}
	if len(keyless) > 0 {
		r.add(Warning, "", "the cluster does not require its key yet, because these nodes have none: "+strings.Join(keyless, ", "),
			"restart them with --keys, one at a time: docs/keys.md")
	}
	holders, byPrimary := map[string]int{}, map[string][]string{}
	for _, name := range slices.Sorted(maps.Keys(rings)) {
		for _, id := range rings[name] {
			holders[id]++
		}
		byPrimary[rings[name][0]] = append(byPrimary[rings[name][0]], name)
	}
	var primaries []string
	for _, id := range slices.Sorted(maps.Keys(byPrimary)) {
		primaries = append(primaries, id+" at "+strings.Join(byPrimary[id], ", "))
	}
	switch list := strings.Join(primaries, "; "); {
	case !slices.Contains(slices.Collect(maps.Values(holders)), len(rings)):
		r.add(Warning, "", "the nodes have no cluster key in common; their primary keys are "+list, copyKeysFix)
	case len(primaries) > 1:
		r.add(Warning, "", "the nodes have different primary cluster keys: "+list, copyKeysFix)
	}
	for _, k := range best.status.ClusterKeys {
		if best.status.KeyRequired && holders[k.Id] == 0 && slices.ContainsFunc(k.InUse, func(use string) bool { return strings.HasPrefix(use, "encrypts") }) {
			r.add(Warning, "", fmt.Sprintf("key %s still encrypts secrets, but it is not among the cluster keys", k.Id),
				"start all nodes so that the leader can re-encrypt the secrets, and keep the key in cluster.key or secret_key_file until then: docs/keys.md")
		}
	}
}

// memberKeys returns the key ids of each running member that has a key, and the names of those that have
// none. It prefers a node's own report, because nodes without a common key cannot report to each other.
func memberKeys(best *node, nodes []*node) (rings map[string][]string, keyless []string) {
	rings = map[string][]string{}
	for _, m := range best.status.Members {
		if own := ownReport(nodes, m.NodeId); own != nil {
			m = own
		}
		switch name := cmp.Or(m.ClientAddress, m.NodeId); {
		case !m.Alive:
		case len(m.KeyIds) == 0:
			keyless = append(keyless, name)
		default:
			rings[name] = m.KeyIds
		}
	}
	return rings, keyless
}

func ownReport(nodes []*node, id string) *apiv1.Member {
	for _, n := range nodes {
		if m := n.self(); m.GetNodeId() == id {
			return m
		}
	}
	return nil
}
