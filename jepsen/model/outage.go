package model

// The rules of grace periods. Times are in milliseconds.
const (
	shortestGrace  = 5_000
	longestGrace   = 60_000
	reconnectTime  = 3_000
	maxGracePauses = 32
)

// Outage is a period in which the cluster accepted no reports. Times are in milliseconds.
type Outage struct {
	Start, End int64
	Election   bool
}

// Outages lists all outages of a cluster, oldest first. They must be at least a second apart.
type Outages []Outage

// Expiry returns the time at which a lease expires, given the time of its grant and its deadline without outages.
func (all Outages) Expiry(granted, deadline int64) int64 {
	at := deadline
	for i, o := range all {
		if granted < o.End && o.Start < deadline {
			at = max(at, all.graceEnd(i))
		}
	}
	return at
}

// graceEnd returns the end of the grace period of one outage.
func (all Outages) graceEnd(first int) int64 {
	var needed, available int64
	for i := first; ; i++ {
		needed = min(max(needed, shortestGrace, all[i].End-all[i].Start), longestGrace)
		end := all[i].End + needed - available
		if i == len(all)-1 || end <= all[i+1].Start || i-first == maxGracePauses {
			return end
		}
		connected := all[i].End
		for _, o := range all[:i+1] {
			if o.Election {
				connected = max(connected, o.End+reconnectTime)
			}
		}
		available += max(0, all[i+1].Start-connected)
	}
}
