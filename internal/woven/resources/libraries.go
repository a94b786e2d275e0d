package resources

// This file lists the libraries that a copy knows by their import paths.

// frameworks lists import paths, each with the packages beneath it. These libraries accept connections, route
// requests and encode messages. What they change describes one process, and the user's state lies behind their handlers.
var frameworks = []string{
	"connectrpc.com",
	"github.com/gin-gonic/gin",
	"github.com/go-chi/chi",
	"github.com/gofiber/fiber",
	"github.com/gofiber/template",
	"github.com/gofiber/utils",
	"github.com/labstack/echo",
	"github.com/valyala/fasthttp",
	"golang.org/x/net",
	"google.golang.org/grpc",
	"google.golang.org/protobuf",
}

// statefulParts lists the directories of frameworks that do keep state for their users, at any depth.
var statefulParts = []struct{ framework, directory string }{
	{"github.com/gofiber/fiber", "middleware"}, // sessions, CSRF tokens, rate limits and cached responses
	{"github.com/gofiber/fiber", "memory"},     // the default storage of that middleware
	{"github.com/labstack/echo", "middleware"}, // rate limits
	{"golang.org/x/net", "webdav"},             // files and locks
	{"google.golang.org/grpc", "examples"},     // whole servers
	{"google.golang.org/protobuf", "types"},    // messages, such as Struct and Timestamp
}

// IsFramework reports whether the variables and structs of a package describe one process, and so are no state.
func IsFramework(path string) bool {
	for _, part := range statefulParts {
		if isBeneath(path, part.framework) && hasElement(path, part.directory) {
			return false
		}
	}
	for _, framework := range frameworks {
		if isBeneath(path, framework) {
			return true
		}
	}
	return false
}

// webSockets lists the import paths of libraries that read WebSocket frames, each with the packages beneath it.
var webSockets = []string{
	"github.com/coder/websocket",
	"github.com/fasthttp/websocket",
	"github.com/gorilla/websocket",
	"nhooyr.io/websocket",
}

// ReadsWebSockets reports whether a package is known to return an error for a message that was cut short.
func ReadsWebSockets(path string) bool {
	for _, library := range webSockets {
		if isBeneath(path, library) {
			return true
		}
	}
	return false
}

// instruments has the elements of import paths by which loggers, metrics and traces are known.
var instruments = []string{
	"log", "logging", "logger", "logr", "logrus", "glog", "golog", "klog", "zap", "zerolog",
	"client_golang", "metrics", "go-metrics", "statsd", "trace", "otel", "go.opencensus.io", "go.opentelemetry.io",
}

// IsInstrument reports whether a package of another module logs, measures or traces, so that its memory is no state.
// A package of the user's with such a name may well hold the server's data.
func IsInstrument(path string) bool { return hasElement(path, instruments...) }

func isBeneath(path, root string) bool {
	return path == root || len(path) > len(root) && path[:len(root)] == root && path[len(root)] == '/'
}

// hasElement reports whether an import path has one of the elements.
func hasElement(path string, elements ...string) bool {
	start := 0
	for end := 0; end <= len(path); end++ {
		if end < len(path) && path[end] != '/' {
			continue
		}
		for _, element := range elements {
			if path[start:end] == element {
				return true
			}
		}
		start = end + 1
	}
	return false
}
