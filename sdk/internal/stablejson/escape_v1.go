//go:build !go1.27 || !goexperiment.jsonv2

package stablejson

// escapeInvalidBytes returns text, because this version of encoding/json has already escaped them.
func escapeInvalidBytes(_ any, text []byte) []byte { return text }
