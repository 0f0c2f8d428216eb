package store

import (
	"regexp"
	"slices"
	"strings"
)

// The name of an encrypted object ends with its label and ".age". Versions without encryption ignore such names.
var encryptedName = regexp.MustCompile(`^(.*)\.([0-9a-f]{8}(?:-[0-9a-f]{8})?)\.age$`)

// splitName returns a name without the suffix of an encrypted object, and the label in that suffix.
func splitName(name string) (base, label string) {
	if m := encryptedName.FindStringSubmatch(name); m != nil {
		return m[1], m[2]
	}
	return name, ""
}

// Encryption returns the label of an encrypted object: the id of its cluster key, followed by a hash of its
// other recipients if it has any. It returns an empty string for an unencrypted object.
func (o Object) Encryption() string {
	_, label := splitName(o.Name)
	return label
}

// EncryptedName returns the name of an object that is encrypted as a label says. An empty label stands
// for no encryption.
func EncryptedName(name, label string) string {
	if label == "" {
		return name
	}
	return name + "." + label + ".age"
}

// Keys returns the sorted ids of the cluster keys that are needed to restore a full backup and its log up
// to the next full backup. It also reports whether any of those objects is not encrypted.
func (l *Timeline) Keys(full Part) (ids []string, unencrypted bool) {
	var objects []Object
	for _, h := range l.HistoryAsOf(full.To) {
		objects = append(objects, h.Object)
	}
	next := slices.IndexFunc(l.Fulls, func(p Part) bool { return p.To > full.To })
	for _, p := range l.From(full) {
		if next < 0 || p.From <= l.Fulls[next].To {
			objects = append(objects, p.Object)
		}
	}
	for _, o := range objects {
		if id, _, _ := strings.Cut(o.Encryption(), "-"); id != "" {
			ids = append(ids, id)
		} else {
			unencrypted = true
		}
	}
	slices.Sort(ids)
	return slices.Compact(ids), unencrypted
}
