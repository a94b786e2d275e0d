package resources

// This file has the one list of the libraries whose memory is no state of the server that uses them.

// frameworks lists import paths, each with the packages beneath it. These libraries accept connections, route
// requests and encode messages. What they change describes one process, and the user's state lies behind their handlers.
var frameworks = []string{
	"connectrpc.com",
	"github.com/gin-gonic/gin",
	"github.com/go-chi/chi",
	"github.com/gofiber/fiber",
	"github.com/labstack/echo",
	"github.com/valyala/fasthttp",
	"golang.org/x/net",
	"google.golang.org/grpc",
	"google.golang.org/protobuf",
}

// IsFramework reports whether the variables and structs of a package describe one process, and so are no state.
func IsFramework(path string) bool {
	for _, listed := range frameworks {
		if path == listed || len(path) > len(listed) && path[:len(listed)] == listed && path[len(listed)] == '/' {
			return true
		}
	}
	return false
}
