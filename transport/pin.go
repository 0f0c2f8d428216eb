package transport

import (
	"net/http"
	"strconv"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/internal/apistub"
)

// clusterHeader carries a cluster id: in a request the one that the client expects, and in a response
// the node's own.
const clusterHeader = "Pawl-Cluster"

// developmentHeader marks the responses of "pawl dev". Its cluster id changes at a restart, and clients may adopt the new one.
const developmentHeader = "Pawl-Development"

// protocolHeader tells a client that its status call arrived over HTTP/1, which cannot carry
// bidirectional streams. Behind a proxy, the client cannot see that itself.
const protocolHeader = "Pawl-Protocol"

// pinned refuses requests that are meant for another cluster. An address can lead to a different cluster
// behind a tunnel, after a restore, or when it is reused. Requests without the header are served.
func (s *Server) pinned(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		own, want := s.node.clusterID(), r.Header.Get(clusterHeader)
		if own != "" {
			w.Header().Set(clusterHeader, own)
		}
		if s.development {
			w.Header().Set(developmentHeader, "true")
		}
		if r.ProtoMajor < 2 && r.URL.Path == apistub.ClusterServiceStatusProcedure {
			w.Header().Set(protocolHeader, r.Proto)
		}
		switch {
		case want == "" || want == own:
			next.ServeHTTP(w, r)
		case own == "": // the node could still join any cluster
			s.refuseAndDrain(w, r, fsm.ErrNoLeader)
		default:
			s.refuseAndDrain(w, r, &fsm.Rejection{Code: CodeWrongCluster,
				Message: "this node belongs to cluster " + own + ", but the request is for cluster " + strconv.Quote(want[:min(len(want), maxShownID)])})
		}
	})
}

// clusterID returns the id of the node's cluster, or "" before it has one. The id never changes.
func (n *Node) clusterID() string {
	if id := n.ownCluster.Load(); id != nil {
		return *id
	}
	id := n.deps.Cluster.Status().ClusterID
	if id != "" {
		n.ownCluster.Store(&id)
	}
	return id
}
