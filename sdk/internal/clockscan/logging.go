package clockscan

import (
	"go/ast"
	"slices"
	"strings"
)

// isLogging reports whether a callee is a function of log or log/slog, a method of their loggers, or fmt.Print*.
func (w *walker) isLogging(callee ast.Node) bool {
	return w.isFmt(callee, "Print") || w.isLoggerAPI(callee, maxDepth)
}

func (w *walker) isLoggerAPI(callee ast.Node, depth int) bool {
	selector, ok := callee.(*ast.SelectorExpr)
	if !ok || depth == 0 {
		return false
	}
	if path := w.packageOf(selector); path != "" {
		return path == "log" || path == "log/slog"
	}
	if receiver := w.typeOf(selector.X, depth); receiver == "log.Logger" || receiver == "log/slog.Logger" {
		return true
	}
	// The receiver may be the result of a call such as c.Logger(), slog.Default() or logger.With().
	call, ok := w.resolve(selector.X, depth).(*ast.CallExpr)
	if !ok {
		return false
	}
	getter, ok := call.Fun.(*ast.SelectorExpr)
	return ok && (getter.Sel.Name == "Logger" || w.isLoggerAPI(getter, depth-1))
}

// isFmt reports whether a callee is a function of package fmt whose name has the prefix.
func (w *walker) isFmt(callee ast.Node, prefix string) bool {
	selector, ok := callee.(*ast.SelectorExpr)
	return ok && w.packageOf(selector) == "fmt" && strings.HasPrefix(selector.Sel.Name, prefix)
}

// markLogged records the calls whose results reach only the arguments of a logging call. It follows operators, method
// receivers, numeric conversions and fmt.Sprint*. It skips the arguments of other calls, which may be steps.
func (w *walker) markLogged(arguments ...ast.Expr) {
	for _, argument := range arguments {
		switch e := ast.Unparen(argument).(type) {
		case *ast.BinaryExpr:
			w.markLogged(e.X, e.Y)
		case *ast.SelectorExpr:
			w.markLogged(e.X)
		case *ast.CallExpr:
			w.logged[e] = true
			w.markLogged(e.Fun)
			name, ok := e.Fun.(*ast.Ident)
			if w.isFmt(e.Fun, "Sprint") || (ok && slices.Contains([]string{"int", "int64", "float64"}, name.Name)) {
				w.markLogged(e.Args...)
			}
		}
	}
}
