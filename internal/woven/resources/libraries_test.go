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

func TestIsInstrument(t *testing.T) {
	for path, want := range map[string]struct{ ofOthers, own bool }{
		"go.uber.org/zap/zapcore":  {true, true},
		"example.com/shop/log":     {true, true},
		"example.com/shop/metrics": {true, false},
		"example.com/shop/catalog": {},
		"":                         {},
	} {
		if ofOthers, own := IsInstrument(path), IsOwnInstrument(path); ofOthers != want.ofOthers || own != want.own {
			t.Errorf("%q: IsInstrument is %v, IsOwnInstrument is %v", path, ofOthers, own)
		}
	}
}
