package fsm

import "github.com/pawlhq/pawl/fsm/store"

// ClusterSizeIsStored is the first version that accepts SetClusterSize.
const ClusterSizeIsStored = Version12

// SetClusterSize stores the desired number of voters. The leader removes and admits members until the cluster has
// this size.
type SetClusterSize struct{ Size uint8 }

func (c *SetClusterSize) fields(f *store.Codec) { store.Num(f, 1, &c.Size) }

func (c *SetClusterSize) validate() *Rejection {
	if c.Size%2 == 0 || c.Size > MaxVoters {
		return badField("size", "must be 1, 3 or 5")
	}
	return nil
}

func (s *State) doSetClusterSize(c *SetClusterSize) (Result, *Rejection) {
	if !s.since(ClusterSizeIsStored) {
		return Result{}, featureResize.Unavailable()
	}
	if s.clusterSize == c.Size {
		return Result{Repeated: true}, nil
	}
	s.clusterSize = c.Size
	s.out.Members = true
	return Result{}, nil
}

// ClusterSize returns the desired number of voters, or 0 if it has not been set since the cluster was created or restored.
//
//go:noinline
func (v View) ClusterSize() int { return int(stateOf(v).clusterSize) }
