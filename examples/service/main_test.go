package main

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"os"
	"strings"
	"testing"

	"github.com/distgear/distgear/geartest"
	"github.com/distgear/distgear/internal/test/testkit"
)

func TestMain(m *testing.M) {
	geartest.Main(m, geartest.Roles{
		"service": func(_ context.Context, args []string) error {
			os.Args = append([]string{"service"}, args...)
			fmt.Println("ready")
			main()
			return nil
		},
	})
}

// TestOrderSurvivesAKill follows the section "One binary" of docs/library/service.md.
func TestOrderSurvivesAKill(t *testing.T) {
	addr := testkit.FreeAddrs(t, 1)[0]
	service := geartest.Child{Role: "service", Args: []string{addr}, Dir: t.TempDir(), Env: []string{"DISTGEAR_DIR=data", "DISTGEAR_HUB="}}
	orderURL := "http://" + addr + "/orders/o-1"

	first := geartest.Start(t, service)
	awaitResponse(t, http.MethodPost, orderURL+"?item=desk", "accepted")
	first.Kill()

	second := geartest.Start(t, service)
	awaitResponse(t, http.MethodPost, orderURL+"/paid", "accepted")
	awaitResponse(t, http.MethodGet, orderURL, `ok "shipped desk"`)
	if err := second.Stop(); err != nil {
		t.Error(err)
	}
}

// awaitResponse repeats a request until its response is want. All requests of the service are safe to repeat.
func awaitResponse(t *testing.T, method, url, want string) {
	t.Helper()
	testkit.Eventually(t, method+" "+url+" returns "+want, func() bool {
		request, err := http.NewRequestWithContext(t.Context(), method, url, nil)
		if err != nil {
			t.Fatal(err)
		}
		response, err := http.DefaultClient.Do(request)
		if err != nil {
			return false // the service does not listen yet
		}
		defer func() { _ = response.Body.Close() }()

		body, err := io.ReadAll(response.Body)
		return err == nil && strings.TrimSpace(string(body)) == want
	})
}
