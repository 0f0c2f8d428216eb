package expr

// minCachedScan is the number of scanned bytes from which a lookup is worth caching.
const minCachedScan = 4 << 10

// MemberCache remembers recent lookups of members in large objects, which it identifies by address. It changes
// neither results nor the steps that they cost. The zero value is empty, and a nil cache remembers nothing.
type MemberCache struct {
	lookups [16]memberLookup
	// Scans counts the long scans that the cache could not avoid.
	Scans int
}

type memberLookup struct {
	object, value []byte
	key           string
	scanned       int
}

// Clear releases the cached objects.
func (c *MemberCache) Clear() {
	if c != nil {
		clear(c.lookups[:])
	}
}

func (c *MemberCache) find(object []byte, key string) (value []byte, scanned int) {
	if c == nil || len(object) < minCachedScan {
		return find(object, key)
	}
	for i := range c.lookups {
		if l := &c.lookups[i]; len(l.object) == len(object) && &l.object[0] == &object[0] && l.key == key {
			return l.value, l.scanned
		}
	}
	if value, scanned = find(object, key); scanned >= minCachedScan {
		c.lookups[c.Scans%len(c.lookups)] = memberLookup{object, value, key, scanned}
		c.Scans++
	}
	return value, scanned
}
