package fsm

import "github.com/pawlhq/pawl/fsm/store"

// MaxZone bounds the bytes of a time zone.
const MaxZone = 32 << 10

// ZoneRules is what clocks show in a time zone, as one release of the IANA's data has it.
// State keeps the newest that any leader planned by, so that all leaders plan alike,
// whatever data their machines have.
type ZoneRules struct {
	Name    string
	Release uint32 // ascends
	Data    []byte // as compiled; the machine never reads it
}

func (z *ZoneRules) fields(f *store.Codec) {
	store.Str(f, 1, &z.Name)
	store.Num(f, 2, &z.Release)
	f.Bytes(3, &z.Data)
}

func (z *ZoneRules) validate() *Rejection {
	if z.Release == 0 || len(z.Data) == 0 || len(z.Data) > MaxZone {
		return badField("zones", "need a release and 1 to ", itoa(MaxZone), " bytes each")
	}
	return checkName("zones", z.Name, true)
}

func zoneFields(f *store.Codec, name *string, z *ZoneRules) {
	z.fields(f)
	if f.Reading() {
		*name = z.Name
	}
}

// learnZones keeps the rules that are newer than those that are known.
func (s *State) learnZones(zones []ZoneRules) {
	for _, z := range zones {
		if old, _ := s.zones.Get(z.Name); old.Release < z.Release {
			s.zones.Put(z.Name, z)
		}
	}
}

// Zone gives the newest rules of a time zone that the cluster has planned by.
//
//go:noinline
func (v View) Zone(name string) (ZoneRules, bool) {
	return stateOf(v).zones.Get(name)
}
