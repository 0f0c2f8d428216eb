package builtin

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/fsm/expr"
	"github.com/pawlhq/pawl/internal/redact"
)

// nameSecrets replaces the values of secrets in the JSON result of a script with their names.
func nameSecrets(l fsm.Leased, result []byte) []byte {
	type secret struct{ value, name string }
	var all []secret
	var parts func(path string, v any)
	parts = func(path string, v any) {
		switch x := v.(type) {
		case string:
			all = append(all, secret{x, path})
		case []any:
			for i, item := range x {
				parts(path+"["+strconv.Itoa(i)+"]", item)
			}
		case map[string]any:
			for key, item := range x {
				if !strings.ContainsAny(key, `'\{}`) { // else the name cannot be written
					parts(path+"['"+key+"']", item)
				}
			}
		}
	}
	for i, value := range l.Secrets {
		path := "workflow.secrets." + l.SecretNames[i]
		all = append(all, secret{value, path})
		if v, err := decode([]byte(value)); err == nil {
			parts(path, v)
		}
	}
	slices.SortFunc(all, func(a, b secret) int {
		return cmp.Or(cmp.Compare(len(b.value), len(a.value)), cmp.Compare(a.name, b.name))
	})
	var pairs []string
	for _, s := range all {
		if len(s.value) >= redact.MinSecret {
			pairs = append(pairs, s.value, expr.SecretName(s.name))
		}
	}
	if pairs == nil {
		return result
	}
	names := strings.NewReplacer(pairs...)
	return redact.MapScalars(result, func(text string, number bool) []byte {
		if named := names.Replace(text); named != text && !number {
			return expr.AppendNamed(nil, named)
		}
		return nil
	})
}
