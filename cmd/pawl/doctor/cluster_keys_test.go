package doctor

import (
	"strings"
	"testing"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

// reporting returns the node "a" of a cluster whose members a, b and c have these keys.
func reporting(rings ...string) *node {
	st := &apiv1.ClusterStatusResponse{KeyRequired: true}
	for i, ring := range rings {
		name := string(rune('a' + i))
		st.Members = append(st.Members, &apiv1.Member{NodeId: name, ClientAddress: name, Alive: true, Self: i == 0, KeyIds: strings.Fields(ring)})
	}
	return &node{addr: "a", status: st}
}

func TestDifferentClusterKeysAreReported(t *testing.T) {
	for _, c := range []struct{ rings, want []string }{
		{[]string{"", "", ""}, nil},
		{[]string{"k1", "k1 k2", "k1"}, nil},
		{[]string{"k1", "", "k1"}, []string{"warning : the cluster does not require its key yet, because these nodes have none: b"}},
		{[]string{"k2 k1", "k1 k2", "k1 k2"}, []string{"warning : the nodes have different primary cluster keys: k1 at b, c; k2 at a"}},
		{[]string{"k2", "k1 k2", "k1"}, []string{"warning : the nodes have no cluster key in common"}},
	} {
		r, best := &Report{}, reporting(c.rings...)
		r.clusterKeys(best, []*node{best})
		expect(t, r, c.want...)
	}
}

func TestKeysOfADisconnectedNodeComeFromItsOwnReport(t *testing.T) {
	best := reporting("k1", "k1", "k1")
	best.status.Members[2].Alive = false
	cutOff := &node{addr: "c", status: &apiv1.ClusterStatusResponse{
		Members: []*apiv1.Member{{NodeId: "c", ClientAddress: "c", Alive: true, Self: true, KeyIds: []string{"k9"}}},
	}}
	r := &Report{}
	r.clusterKeys(best, []*node{best, cutOff})
	expect(t, r, "warning : the nodes have no cluster key in common; their primary keys are k1 at a, b; k9 at c")
}

func TestRetiredKeyThatEncryptsSecretsIsReported(t *testing.T) {
	r, best := &Report{}, reporting("k2", "k2", "k2")
	best.status.ClusterKeys = []*apiv1.ClusterKey{{Id: "k2", InUse: []string{"encrypts 1 secret"}}, {Id: "k1", InUse: []string{"encrypts 2 secrets"}}}
	r.clusterKeys(best, []*node{best})
	expect(t, r, "warning : key k1 still encrypts secrets")
}
