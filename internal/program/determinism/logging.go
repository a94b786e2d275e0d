package determinism

import (
	"go/ast"
	"go/types"
	"slices"
	"strings"
)

// isInstrumentPath reports whether the path of a package says that it logs, measures or traces.
func isInstrumentPath(path string) bool {
	elements := strings.Split(path, "/")
	return matches(path, "go.opentelemetry.io/* go.opencensus.io* github.com/prometheus/* github.com/getsentry/* expvar testing") ||
		slices.ContainsFunc(elements[max(len(elements)-2, 0):], func(element string) bool {
			return matches(element, "log slog glog klog logr logger logging logrus zap zerolog metric metrics go-metrics statsd tally telemetry trace tracer tracing")
		})
}

// isInstrumentType reports whether the name or the package of a type says that it logs, measures or traces.
func (c *checker) isInstrumentType(t types.Type) bool {
	named, ok := pointee(t).(*types.Named)
	if !ok || named.Obj().Pkg() == nil {
		return false
	}
	if pkg := named.Obj().Pkg(); pkg != c.pass.Pkg && isInstrumentPath(pkg.Path()) {
		return true
	}

	name := strings.ToLower(named.Obj().Name())
	return slices.ContainsFunc([]string{"logger", "metrics", "tracer"}, func(suffix string) bool { return strings.HasSuffix(name, suffix) })
}

// isInstrument reports whether a call logs, prints, measures or traces.
func (c *checker) isInstrument(call *ast.CallExpr) bool {
	name := c.calleeName(call)
	if matches(name, "fmt.Print* print println") {
		return true
	}
	if matches(name, "fmt.Fprint*") {
		stream := c.variable(call.Args[0])
		return isPackageVar(stream) && stream.Pkg().Path() == "os"
	}

	fn := c.function(call.Fun)
	if fn == nil || fn.Pkg() == nil || hasRun(fn.Signature()) {
		return false
	}
	if receiver := fn.Signature().Recv(); receiver != nil {
		return c.isInstrumentType(receiver.Type())
	}
	return fn.Pkg() != c.pass.Pkg && isInstrumentPath(fn.Pkg().Path())
}

func (c *checker) returnsTime(e ast.Expr) bool {
	return matches(typeName(c.typeOf(e)), "time.Time time.Duration")
}

// isOnlyLogged reports whether the value of e reaches nothing but logs and metrics, as when a handler measures itself.
func (c *checker) isOnlyLogged(e ast.Expr, seen map[*types.Var]bool) bool {
	switch parent := c.parents[e].(type) {
	case *ast.ParenExpr, *ast.BinaryExpr, *ast.SelectorExpr, *ast.KeyValueExpr, *ast.CompositeLit:
		return c.isOnlyLogged(parent.(ast.Expr), seen)

	case *ast.CallExpr:
		if c.isInstrument(parent) {
			return true
		}
		if fn, i := c.function(parent.Fun), slices.Index(parent.Args, e); c.decls[fn] != nil && i >= 0 {
			return c.isVariableOnlyLogged(fn.Signature().Params().At(paramIndex(fn.Signature(), i)), seen)
		}
		computes := parent.Fun == e || c.info.Types[parent.Fun].IsType() || matches(c.calleeName(parent), "time.Since time.Until time.Time.* fmt.Sprint* strconv.* strings.Join append")
		return computes && c.isOnlyLogged(parent, seen)

	case *ast.IfStmt:
		return parent.Else == nil && !slices.ContainsFunc(parent.Body.List, func(s ast.Stmt) bool {
			statement, ok := s.(*ast.ExprStmt)
			return !ok || !is[*ast.CallExpr](statement.X) || !c.isInstrument(statement.X.(*ast.CallExpr))
		})

	case *ast.AssignStmt, *ast.ValueSpec:
		for target, value := range assignments(parent) {
			if target == e { // it is overwritten, not read
				return true
			}
			if value == e {
				return c.isVariableOnlyLogged(c.variable(target), seen)
			}
		}
	}
	return false
}

func (c *checker) isVariableOnlyLogged(v *types.Var, seen map[*types.Var]bool) bool {
	if !isLocal(v) || v.Kind() == types.ResultVar || len(c.uses[v]) == 0 {
		return false
	}
	if seen[v] {
		return true
	}
	seen[v] = true
	return !slices.ContainsFunc(c.uses[v], func(use *ast.Ident) bool { return !c.isOnlyLogged(use, seen) })
}
