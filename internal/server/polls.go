package server

import (
	"cmp"
	"context"
	"encoding/json"
	"slices"
	"sync"

	"github.com/pawlhq/pawl/cluster/peer"
	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/transport/conductor"
)

// pollDataOverhead is the size of a conductor.NodePoll in JSON, without its names.
const pollDataOverhead = 80

// peerPolls asks the other nodes for their poll data over the peer links, which need no client credential.
// It also returns the client addresses of the nodes that did not answer, such as those of release 0.2.0.
func (n *Node) peerPolls(ctx context.Context) (all []conductor.NodePoll, unanswered []string) {
	members := n.parts.Members.Status().Members
	found, errs := make([][]conductor.NodePoll, len(members)), make([]error, len(members))
	var asking sync.WaitGroup
	for i, m := range members {
		if m.Self {
			continue
		}
		asking.Go(func() {
			var answer []byte
			if answer, errs[i] = n.parts.Net.Call(ctx, m.ID, peer.Polls, nil); errs[i] == nil {
				errs[i] = json.Unmarshal(answer, &found[i])
			}
		})
	}
	asking.Wait()
	for i, m := range members {
		if errs[i] != nil && m.ClientAddr != "" {
			unanswered = append(unanswered, m.ClientAddr)
		}
	}
	return slices.Concat(found...), unanswered
}

// servePolls returns as many of this node's most recent polls as fit into one message.
func (n *Node) servePolls(context.Context, fsm.NodeID, []byte) ([]byte, error) {
	all, size := n.api.Polls(), 0
	slices.SortFunc(all, func(a, b conductor.NodePoll) int { return cmp.Compare(b.LastPollTime, a.LastPollTime) })
	for i, p := range all {
		if size += pollDataOverhead + len(p.QueueName) + len(p.Domain) + len(p.WorkerID); size > maxWorkerBytes {
			return json.Marshal(all[:i])
		}
	}
	return json.Marshal(all)
}
