package types

// Namespace is the number of a namespace. Execution ids, stamps, bindings and audit records store it. A number is never
// used twice.
type Namespace uint32

const (
	// DefaultNamespace always exists, and holds all data of a cluster that has created no other namespace.
	DefaultNamespace Namespace = 0
	// FirstNamespace is the lowest number of any other namespace. In an id, the lower ones are reserved for shards.
	FirstNamespace Namespace = 1024
	// LastNamespace is the highest number that fits an id.
	LastNamespace Namespace = 1<<12 - 1
)

// DefaultNamespaceName is the name of DefaultNamespace.
const DefaultNamespaceName = "default"

// Namespace returns the namespace in which an execution was started.
func (e ExecID) Namespace() Namespace {
	if n := Namespace(e.Hi) & LastNamespace; n >= FirstNamespace {
		return n
	}
	return DefaultNamespace
}

// Namespace returns the namespace of the task's execution.
func (t TaskID) Namespace() Namespace { return t.Exec.Namespace() }

// scopeMark starts a scoped name. It does not occur in UTF-8, so no valid name looks scoped.
const scopeMark = 0xFE

// Scope returns the form in which a component that serves all namespaces, such as the scheduler or the history, stores a
// name. In DefaultNamespace, that is the name itself. Elsewhere it has a prefix of three bytes. Each has its high bit set,
// so none is a separator. A scoped name is not valid UTF-8, and must not be shown or encoded as JSON.
func Scope[S ~string](n Namespace, name S) S {
	if n == DefaultNamespace {
		return name
	}
	return S([]byte{scopeMark, 0x80 | byte(n>>6), 0x80 | byte(n&0x3f)}) + name
}

// Unscope reverses Scope.
func Unscope[S ~string](scoped S) (Namespace, S) {
	if len(scoped) < 3 || scoped[0] != scopeMark {
		return DefaultNamespace, scoped
	}
	return Namespace(scoped[1]&0x3f)<<6 | Namespace(scoped[2]&0x3f), scoped[3:]
}

// ScopeAll applies Scope to a list. It does not change the list, but may return it.
func ScopeAll[S ~string](n Namespace, names []S) []S {
	if n == DefaultNamespace || len(names) == 0 {
		return names
	}
	scoped := make([]S, len(names))
	for i, name := range names {
		scoped[i] = Scope(n, name)
	}
	return scoped
}

// UnscopeAll returns the plain form of those scoped names that belong to a namespace.
func UnscopeAll[S ~string](n Namespace, scoped []S) (names []S) {
	for _, x := range scoped {
		if owner, name := Unscope(x); owner == n {
			names = append(names, name)
		}
	}
	return names
}
