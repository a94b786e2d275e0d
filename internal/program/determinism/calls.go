package determinism

import (
	"go/ast"
	"go/types"
	"slices"
	"strings"
)

const (
	repeated = "is repeated whenever the run resumes"
	useStep  = "move it into an action, and call that with Action.Run"
)

// standardEffects lists the effects of the standard library, by package and local name.
var standardEffects = []struct {
	path, names, what string
	outside           bool
}{
	{"net", "Dial* Listen* Lookup* Resolver.* Conn.Read Conn.Write conn.Read conn.Write", "uses the network", true},
	{"net/http", "Get Head Post PostForm Client.Do Client.Get Client.Head Client.Post* Transport.RoundTrip RoundTripper.RoundTrip", "uses the network", true},
	{"net/rpc", "Dial* Client.Call Client.Go", "uses the network", true},
	{"net/smtp", "Dial SendMail", "uses the network", true},
	{"crypto/tls", "Dial*", "uses the network", true},
	{"database/sql", "DB.Begin* DB.Conn DB.Exec* DB.Ping* DB.Prepare* DB.Query* Conn.Begin* Conn.Exec* Conn.Query* " +
		"Tx.Commit Tx.Exec* Tx.Query* Stmt.Exec* Stmt.Query*", "uses a database", true},
	{"os/exec", "Cmd.Run Cmd.Start Cmd.Output Cmd.CombinedOutput", "starts a process", true},
	{"os", "StartProcess", "starts a process", true},
	{"os", "Chmod Chown Chtimes CopyFS Create* Link Lstat Mkdir* Open* ReadDir ReadFile Readlink Remove* Rename Stat Symlink Truncate WriteFile", "uses files", false},
	{"io/ioutil", "ReadDir ReadFile Temp* WriteFile", "uses files", false},
	{"path/filepath", "Glob Walk WalkDir", "uses files", false},
}

// clients lists modules whose requests pass through interfaces and callbacks, where no summary follows them.
// Each of their methods that takes a context is taken for a request.
const clients = "github.com/redis/go-redis/* github.com/go-redis/* github.com/jackc/pgx/* go.mongodb.org/mongo-driver/* gorm.io/gorm " +
	"github.com/uptrace/bun github.com/jmoiron/sqlx github.com/aws/aws-sdk-go-v2/service/* cloud.google.com/go/* google.golang.org/grpc"

// requestTypes lists the types that mark a method of an interface as a request, such as those that sqlc and protoc generate.
const requestTypes = "database/sql.Result database/sql.Row database/sql.Rows net/http.Response google.golang.org/grpc.CallOption " +
	"github.com/jackc/pgx/v5.Row github.com/jackc/pgx/v5.Rows github.com/jackc/pgx/v5/pgconn.CommandTag"

// addKnownCall adds what a call of fn does, if fn is known by its name or signature. It reports whether it is.
func (c *checker) addKnownCall(s *summary, site ast.Expr, fn *types.Func) bool {
	if fn.Pkg() == nil {
		return true
	}

	path, local, name := fn.Pkg().Path(), localName(fn), shortName(fn)
	switch {
	case IsLibrary(path):
		c.addLibraryCall(s, site, fn)
	case path == "time":
		c.addClock(s, site, local)
	case matches(path, "math/rand math/rand/v2"):
		// A generator of the program's own repeats its numbers if its seed repeats, unless all runs share it.
		call, ok := site.(*ast.CallExpr)
		if fn.Signature().Recv() == nil && !matches(local, "New* Seed") || ok && matches(local, "Rand.*") && isPackageVar(c.root(receiverOf(call))) {
			c.report(s, site, randomSlip(name))
		}
	case path == "crypto/rand":
		c.report(s, site, randomSlip(name))
	case matches(fn.Pkg().Name(), "uuid ulid xid ksuid gonanoid shortuuid") && !c.isInModule(fn.Pkg()):
		isFresh := matches(local, "New NewString NewRandom NewUUID NewV1 NewV4 NewV6 NewV7 Make Generate") && (fn.Pkg().Name() != "ulid" || local == "Make")
		if isFresh && !c.isOnlyLogged(site, map[*types.Var]bool{}) {
			c.report(s, site, slip{Code: codeRandom, What: name + " gives another ID when the run resumes", Do: "derive the ID from Run.ID, or make it in an action"})
		}
	case isRequest(fn):
		c.report(s, site, slip{Code: codeEffect, What: name + " sends a request, which " + repeated, Do: useStep, Outside: true})
	default:
		for _, e := range standardEffects {
			if e.path == path && matches(local, e.names) {
				c.report(s, site, slip{Code: codeEffect, What: name + " " + e.what + ", which " + repeated, Do: useStep, Outside: e.outside})
				return true
			}
		}
		return false
	}
	return true
}

func randomSlip(name string) slip {
	return slip{Code: codeRandom, What: name + " gives other values when the run resumes", Do: "use Run.Rand, or make a secret in an action"}
}

func isRequest(fn *types.Func) bool {
	signature := fn.Signature()
	if signature.Recv() == nil {
		return false
	}
	if matches(fn.Pkg().Path(), clients) && takesContext(signature) {
		return true
	}

	operands := slices.Concat(slices.Collect(signature.Params().Variables()), slices.Collect(signature.Results().Variables()))
	return types.IsInterface(signature.Recv().Type()) && slices.ContainsFunc(operands, func(v *types.Var) bool {
		t := v.Type()
		if options, ok := t.(*types.Slice); ok {
			t = options.Elem()
		} else if v.Kind() == types.ParamVar {
			return false
		}
		return matches(typeName(t), requestTypes)
	})
}

func (c *checker) addClock(s *summary, site ast.Expr, name string) {
	found := slip{Code: codeClock, What: "time." + name + " gives another time when the run resumes"}
	switch name {
	case "Now":
		found.Do = "use Run.Now"
	case "Since":
		found.Do = "use Run.Now().Sub(t)"
	case "Until":
		found.Do = "wait with Run.SleepUntil, or use t.Sub(Run.Now())"
	case "Sleep":
		found.What, found.Do = "time.Sleep occupies the node, and restarts when the run resumes", "use Run.Sleep"
	case "After", "AfterFunc", "NewTimer", "NewTicker", "Tick":
		found.What = "time." + name + " makes a timer that restarts when the run resumes"
		found.Do = "use Run.Sleep; for a time limit, Run.ReceiveWithin or Run.First"
	default:
		return
	}

	if !matches(name, "Now Since Until") || !c.isOnlyLogged(site, map[*types.Var]bool{}) {
		c.report(s, site, found)
	}
}

// addLibraryCall judges by signatures, so that it needs no change when the library grows. A function that takes a
// context and a Run is recorded in the journal. One that takes a context without a Run talks to the cluster unrecorded.
func (c *checker) addLibraryCall(s *summary, site ast.Expr, fn *types.Func) {
	signature, name := fn.Signature(), shortName(fn)
	switch {
	case matches(name, "Run.Now Run.Rand"):
		s.Draws = s.Draws || !c.isOnlyLogged(site, map[*types.Var]bool{})
		return
	case !takesContext(signature) || name == "Run.Members":
		return
	case hasRun(signature):
		s.Waits = true
		return
	case !mayFail(signature) || matches(name, "Future.Wait executor.Future.Wait Progress LastProgress"):
		// The call that made a future has the finding.
		return
	}

	found := slip{Code: codeEffect, What: name + " is not in the journal, and " + repeated, Do: useStep, Outside: true}
	switch {
	case matches(name, "Action.Call Action.Send"):
		found.Do = "use Action.Run"
	case name == "Event.Raise":
		found.Do = "use Event.RaiseFrom, or Event.Run to wait for the result"
	case name == "Node.Members":
		found.Do = "use Run.Members"
	case matches(name, "executor.Submit executor.Invoke* executor.Map"):
		found.Do = "use Action.Run or a plan, or give the task an executor.ID in a durable executor"
	case matches(name, "shared.Mutex.* shared.RWMutex.* shared.Semaphore.* shared.Election.*"):
		found.What = name + " takes a lock, which a run cannot hold while it is suspended"
		found.Do = "take the lock within one action, or let runs take turns with Limits.KeyConcurrency and a Key"
	}

	call, isCall := site.(*ast.CallExpr)
	if isCall && (matches(name, "executor.Submit Node.TellRun Node.AskRun") && slices.ContainsFunc(call.Args, c.givesID) || slices.ContainsFunc(call.Args, c.isRepeatable)) {
		c.effects[site] = true // it happens once or may be repeated, but must not happen too early
		return
	}
	c.report(s, site, found)
}

// mayFail reports whether a function returns an error, directly or through an iterator.
func mayFail(signature *types.Signature) bool {
	return slices.ContainsFunc(slices.Collect(signature.Results().Variables()), func(result *types.Var) bool {
		return isError(result.Type()) || strings.HasPrefix(typeName(result.Type()), "iter.")
	})
}

// isRepeatable reports whether an argument is a call of distgear.Repeatable.
func (c *checker) isRepeatable(arg ast.Expr) bool { return c.calleeName(arg) == Library+".Repeatable" }

// givesID reports whether an argument is an executor.ID, or a Signal with an ID.
func (c *checker) givesID(arg ast.Expr) bool {
	if typeName(c.typeOf(arg)) != Library+".Signal" {
		return typeName(c.typeOf(arg)) == Library+"/executor.ID"
	}

	lit, ok := arg.(*ast.CompositeLit)
	if !ok {
		return true // in doubt
	}
	for field := range c.fields(lit) {
		if field.Name() == "ID" {
			return true
		}
	}
	return false
}
