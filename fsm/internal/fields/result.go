package fields

import (
	"slices"
	"strings"

	"github.com/pawlhq/pawl/fsm/expr"
	"github.com/pawlhq/pawl/fsm/query"
)

// Fit is the result of comparing an operator's result with the declaration of its reader.
type Fit struct {
	// Problem names the field that does not fit, or is empty.
	Problem string
	// Misread means that the code cannot get the intended value. Otherwise the result may be right, for example if the code ignores it.
	Misread bool
}

// CheckResult returns the most serious difference between a stored result and a declaration. partial means that
// the reader may declare only some of those fields, as the caller of another program does.
func CheckResult(result []byte, declaration string, partial bool) Fit {
	node := []byte(declaration)
	if inner, ok := expr.Get(result, "result"); ok && expr.Count(result) == 1 && fieldOf(node, "result") == nil {
		result = inner
	}
	kind := expr.KindOf(result)
	switch name, _ := expr.Unquote(node); {
	case slices.Contains(scalarTypes(), name) && (kind == expr.Map && expr.Count(result) > 0 || kind == expr.Array):
		return Fit{"it is not a single value", true}
	case expr.KindOf(node) != expr.Map || expr.Count(node) == 0 || isOpen(node):
	case kind == expr.Null:
		result = []byte("{}")
	case kind != expr.Map:
		return Fit{"it is not an object", true}
	}
	return check(result, node, "", 0, partial)
}

// scalarTypes returns the names with which the SDKs declare a string, a number or a Boolean value.
func scalarTypes() []string {
	return []string{"str", "string", "int", "int32", "int64", "uint", "uint32", "uint64", "float", "float32", "float64", "number", "bool", "boolean"}
}

func check(value, node []byte, prefix string, depth int, partial bool) (worst Fit) {
	note := func(fit Fit) {
		if worst.Problem == "" || fit.Misread && !worst.Misread {
			worst = fit
		}
	}
	if element, ok := expr.Index(node, 0); ok && depth < maxDepth {
		for item := range expr.Elements(value) {
			note(check(item, element, prefix, depth+1, partial))
		}
		for _, item := range expr.Members(value) {
			note(check(item, element, prefix, depth+1, partial))
		}
	}
	if expr.KindOf(value) != expr.Map || expr.KindOf(node) != expr.Map || isOpen(node) || depth == maxDepth {
		return worst
	}
	unknown, held := "", []string{}
	for name, member := range expr.Members(value) {
		if child := fieldOf(node, name); child != nil {
			held = append(held, query.Fold(name))
			note(check(member, child, prefix+name+".", depth+1, partial))
		} else if name != "pawl.types" && unknown == "" {
			unknown = name
		}
	}
	for key := range expr.Members(node) {
		switch {
		case !isField(key) || slices.Contains(held, query.Fold(key[1:])):
		case unknown != "":
			note(Fit{"the code does not know the field " + prefix + unknown + ", and " + prefix + key[1:] + " is missing",
				key[0] == '!' && !partial || len(held) == 0 || isMisspelling(unknown, key[1:])})
		case key[0] == '!':
			note(Fit{Problem: "the field " + prefix + key[1:] + " is missing"})
		}
	}
	return worst
}

// isMisspelling reports whether two names differ only in case and underscores, or in one missing letter or one swap of letters.
func isMisspelling(a, b string) bool {
	a, b = strings.ReplaceAll(query.Fold(a), "_", ""), strings.ReplaceAll(query.Fold(b), "_", "")
	if len(a) > len(b) {
		a, b = b, a
	}
	i := 0
	for i < len(a) && a[i] == b[i] {
		i++
	}
	switch {
	case len(b) < 4 || i == len(b):
		return a == b
	case len(a) < len(b):
		return a[i:] == b[i+1:] && b[i] > '9' // A digit makes another name, as in line2.
	}
	return i+1 < len(a) && a[i] == b[i+1] && a[i+1] == b[i] && a[i+2:] == b[i+2:]
}

// isOpen reports whether the code can also read undeclared fields.
func isOpen(node []byte) bool {
	_, open := expr.Get(node, "*")
	return open
}

// fieldOf returns the declaration of a field, or nil. It ignores case if the code's decoder does.
func fieldOf(node []byte, name string) []byte {
	_, ignoresCase := expr.Get(node, "~")
	for key, child := range expr.Members(node) {
		if isField(key) && (key[1:] == name || ignoresCase && query.Fold(key[1:]) == query.Fold(name)) {
			return child
		}
	}
	return nil
}
