package resources

import "testing"

func TestIsFramework(t *testing.T) {
	for path, want := range map[string]bool{
		"google.golang.org/grpc":                                 true,
		"google.golang.org/grpc/internal/transport":              true,
		"google.golang.org/grpc/examples/route_guide/routeguide": false,
		"google.golang.org/grpcx":                                false,
		"google.golang.org/protobuf/internal/impl":               true,
		"google.golang.org/protobuf/types/known/structpb":        false,
		"github.com/gofiber/fiber/v3":                            true,
		"github.com/gofiber/fiber/v3/middleware/session":         false,
		"github.com/gofiber/fiber/v2/internal/storage/memory":    false,
		"github.com/labstack/echo/v4/middleware":                 false,
		"github.com/go-chi/chi/v5/middleware":                    true,
		"golang.org/x/net/webdav":                                false,
		"":                                                       false,
	} {
		if got := IsFramework(path); got != want {
			t.Errorf("IsFramework(%q) = %v", path, got)
		}
	}
}

func TestReadsWebSockets(t *testing.T) {
	for path, want := range map[string]bool{
		"github.com/gorilla/websocket":      true,
		"github.com/coder/websocket/wsjson": true,
		"example.com/chat/websocket":        false,
	} {
		if got := ReadsWebSockets(path); got != want {
			t.Errorf("ReadsWebSockets(%q) = %v", path, got)
		}
	}
}

func TestIsInstrument(t *testing.T) {
	for path, want := range map[string]bool{
		"go.uber.org/zap/zapcore":  true,
		"example.com/shop/log":     true,
		"example.com/shop/metrics": true,
		"example.com/shop/catalog": false,
		"":                         false,
	} {
		if got := IsInstrument(path); got != want {
			t.Errorf("IsInstrument(%q) = %v", path, got)
		}
	}
}
