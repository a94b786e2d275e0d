package cli

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"runtime"
	"strings"

	"github.com/spf13/cobra"

	"github.com/distgear/distgear/internal/ops/cli/command"
)

func (a *app) consoleCmd() *cobra.Command {
	var noOpen bool
	c := &cobra.Command{
		Use: "console", Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			cl, err := a.newClient()
			if err != nil {
				return err
			}
			if cl, err = cl.choose(c.Context()); err != nil {
				return err
			}
			if err := cl.findConsole(c.Context()); err != nil {
				return err
			}

			// The token stays out of the address: other users could read it in the list of processes.
			address := cl.base + "/"
			text := address
			if a.JSON {
				text = fmt.Sprintf(`{"url":%q}`, address)
			}
			if err := a.PrintResult(text); err != nil {
				return err
			}

			if !noOpen {
				if err := openBrowser(address); err != nil {
					c.PrintErrf("cannot start a browser (%v): open the address yourself\n", err)
				}
			}
			if cl.ownGateway {
				a.PrintNote("sign in with the token %s; the console works until you interrupt this command", cl.token)
				<-c.Context().Done()
			}
			return nil
		},
	}
	c.Flags().BoolVar(&noOpen, "no-open", false, "only print the address")
	return c
}

// findConsole returns an error unless the gateway answers with a web page.
func (c *client) findConsole(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, c.getTimeout)
	defer cancel()

	req, err := http.NewRequestWithContext(ctx, http.MethodHead, c.base+"/", nil)
	if err != nil {
		return command.Errorf(command.Usage, "%w", err)
	}
	resp, err := c.http.Do(req)
	if err != nil {
		return command.Errorf(command.NeverRan, "no gateway responds: %w; start one with `distgear hub`, or name it with --gateway", err)
	}
	defer resp.Body.Close()

	if !strings.HasPrefix(resp.Header.Get("Content-Type"), "text/html") {
		return command.Errorf(command.NeverRan, "%s has no console (%s)", c.base, resp.Status)
	}
	return nil
}

// openBrowser starts the user's browser, and does not wait for it.
func openBrowser(address string) error {
	args := []string{"xdg-open", address}
	switch chosen := os.Getenv("BROWSER"); {
	case chosen != "":
		args[0] = chosen
	case runtime.GOOS == "darwin":
		args[0] = "open"
	case runtime.GOOS == "windows":
		args = []string{"rundll32", "url.dll,FileProtocolHandler", address}
	}

	browser := exec.Command(args[0], args[1:]...) //nolint:gosec,noctx // the user's own program, which outlives this one
	if err := browser.Start(); err != nil {
		return err
	}
	return browser.Process.Release()
}
