package cluster

import (
	"time"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/internal/keyring"
)

// AgreedPrimaryKey returns the primary key of the cluster. It returns false unless this node is the leader,
// the cluster requires its key, and every member is alive and has reported the same primary key.
func (m *Members) AgreedPrimaryKey() (keyring.ID, bool) {
	if _, open := m.lead.Current(); !open || !m.keyRequired.isSet() {
		return keyring.ID{}, false
	}
	primary := m.cfg.Keys.Ring().Primary().ID()
	for _, id := range m.allOthers() {
		if h, alive := m.recentHealth(id); !alive || len(h.KeyIDs) == 0 || h.KeyIDs[0] != primary {
			return keyring.ID{}, false
		}
	}
	return primary, true
}

// keyIDs returns the ids of this node's cluster keys, starting with the primary key.
func (m *Members) keyIDs() []keyring.ID {
	if ring := m.cfg.Keys.Ring(); ring != nil {
		return ring.IDs()
	}
	return nil
}

// neededKeyIDs returns the cluster keys other than the primary key without which this node could not start again.
func (m *Members) neededKeyIDs() (ids []keyring.ID) {
	if id, ok := m.cfg.dataKeys.ClusterKey(); ok && id != m.cfg.Keys.Ring().Primary().ID() {
		ids = append(ids, id)
	}
	if m.cfg.NeededKeys != nil {
		ids = append(ids, m.cfg.NeededKeys()...)
	}
	return ids
}

// recentHealth returns the last report of another member, and whether the member is connected and alive.
func (m *Members) recentHealth(id fsm.NodeID) (h health, alive bool) {
	m.mu.Lock()
	h = m.heard[id]
	m.mu.Unlock()
	return h, m.links.Connected(id) && time.Since(h.at) < aliveFor
}
