package expr

import (
	"bytes"
	"iter"
	"slices"
)

// MayHavePlaceholder reports whether the canonical JSON in raw contains the text that readers see instead of a hidden value.
func MayHavePlaceholder(raw []byte) bool { return bytes.Contains(raw, []byte("***")) }

// FindPlaceholder returns the first field of raw, at any depth, whose value was copied from the output of Mask or
// HideEncrypted. That is "***" in a field with one of the names, or the displayed form of a string that contains an
// encrypted reference in a field of the same name in one of the sources.
func FindPlaceholder(raw []byte, names []string, sources ...[]byte) (field string, found bool) {
	hidden := map[[2]string]bool{}
	for _, source := range sources {
		if !HasEncrypted(source) {
			continue
		}
		for key, value := range stringValues(source) {
			if HasEncrypted(value) {
				hidden[[2]string{unquote(key), unquote(HideEncrypted(value))}] = true
			}
		}
	}
	for key, value := range stringValues(raw) {
		if !MayHavePlaceholder(value) {
			continue
		}
		if name := unquote(key); bytes.Equal(value, masked) && slices.Contains(names, name) || hidden[[2]string{name, unquote(value)}] {
			return name, true
		}
	}
	return "", false
}

// stringValues yields each string value in raw with the key of the innermost member that contains it. Both are quoted.
func stringValues(raw []byte) iter.Seq2[[]byte, []byte] {
	return func(yield func(key, value []byte) bool) {
		var key []byte
		var outer [][]byte
		for i := 0; i < len(raw); i++ {
			switch {
			case raw[i] == '{':
				outer = append(outer, key)
			case raw[i] == '}' && len(outer) > 0:
				key, outer = outer[len(outer)-1], outer[:len(outer)-1]
			case raw[i] == '"':
				end := skipString(raw, i)
				if next := skipBlanks(raw, end); next < len(raw) && raw[next] == ':' {
					key = raw[i:end]
				} else if !yield(key, raw[i:end]) {
					return
				}
				i = end - 1
			}
		}
	}
}
