package cli

// This file has the commands login, logout, whoami and token.

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/url"
	"os"
	"path/filepath"
	"strings"

	"github.com/charmbracelet/x/term"
	"github.com/spf13/cobra"

	"github.com/distgear/distgear/internal/config/rights"
	"github.com/distgear/distgear/internal/ops/cli/command"
)

// A login is what "distgear login" keeps for one gateway. It is used for no other.
type login struct {
	Token string `json:"token,omitempty"`
	TLS   string `json:"tls,omitempty"`
}

func loginPath(gateway string) (string, error) {
	dir, err := os.UserConfigDir()
	return filepath.Join(dir, "distgear", "logins", url.QueryEscape(gateway)+".json"), err
}

// readLogin returns the login for a gateway, which is empty if there is no usable one.
func readLogin(gateway string) (l login) {
	if path, err := loginPath(gateway); err == nil {
		data, _ := os.ReadFile(path)
		_ = json.Unmarshal(data, &l) // the gateway will ask for a token
	}
	return l
}

func (l login) save(gateway string) (path string, err error) {
	if path, err = loginPath(gateway); err == nil && l.TLS != "" {
		l.TLS, err = filepath.Abs(l.TLS)
	}
	if err == nil {
		err = os.MkdirAll(filepath.Dir(path), 0o700)
	}
	if err != nil {
		return "", err
	}

	data, _ := json.Marshal(l) // strings only
	return path, os.WriteFile(path, data, 0o600)
}

func (a *app) loginCmd() *cobra.Command {
	return &cobra.Command{
		Use: "login", Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			cl, err := a.newClient()
			if err != nil {
				return err
			}
			if cl.ownGateway {
				return command.Errorf(command.Usage, "a program's directory needs no login; to sign in to a gateway, give --gateway")
			}

			token := strings.TrimSpace(a.Token)
			if token == "" {
				if token, err = a.askForToken(c.Context(), cl.base); err != nil {
					return command.Errorf(command.NeverRan, "no token was read: %w", err)
				}
			}
			for _, one := range cl.each() {
				one.token = token
			}
			if err := a.printIdentity(c.Context(), cl); err != nil {
				return err
			}

			for _, one := range cl.each() {
				l := login{Token: token}
				if one.certs != nil {
					l.TLS = one.certs.Dir()
				}
				path, err := l.save(one.base)
				if err != nil {
					return command.Errorf(command.Failed, "cannot save the login: %w", err)
				}
				a.PrintNote("commands for %s now use this login, which is saved in %s", one.base, path)
			}
			return nil
		},
	}
}

// askForToken reads a line from standard input, which a terminal does not show.
func (a *app) askForToken(ctx context.Context, gateway string) (string, error) {
	if !command.IsTerminal(a.In) {
		data, err := io.ReadAll(io.LimitReader(a.In, 64<<10))
		return strings.TrimSpace(strings.TrimPrefix(string(data), "\ufeff")), err
	}

	fd := a.In.(term.File).Fd()
	state, err := term.GetState(fd)
	if err != nil {
		return "", err
	}
	a.PrintNote("token for %s, or none to sign in by certificate:", gateway)

	// An interrupt does not end the read, which is then left to the end of the process.
	var typed []byte
	done := make(chan struct{})
	go func() {
		defer close(done)
		typed, err = term.ReadPassword(fd)
	}()
	select {
	case <-done:
		return strings.TrimSpace(string(typed)), err
	case <-ctx.Done():
		return "", errors.Join(context.Cause(ctx), term.Restore(fd, state))
	}
}

func (a *app) logoutCmd() *cobra.Command {
	return &cobra.Command{
		Use: "logout", Args: cobra.NoArgs,
		RunE: func(*cobra.Command, []string) error {
			urls, err := a.gatewayURLs()
			if err != nil {
				return err
			}

			for _, base := range urls {
				path, err := loginPath(base)
				if err == nil {
					err = os.Remove(path)
				}
				if errors.Is(err, os.ErrNotExist) {
					a.PrintNote("there is no login for %s", base)
				} else if err != nil {
					return command.Errorf(command.Failed, "%w", err)
				}
			}
			return nil
		},
	}
}

func (a *app) whoamiCmd() *cobra.Command {
	return &cobra.Command{
		Use: "whoami", Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			cl, err := a.newClient()
			if err != nil {
				return err
			}
			return a.printIdentity(c.Context(), cl)
		},
	}
}

func (a *app) printIdentity(ctx context.Context, cl *client) error {
	var me struct {
		Name string   `json:"name"`
		May  []string `json:"may"`
	}
	if err := cl.call(ctx, "GET", "/v1/whoami", nil, &me); err != nil {
		return err
	}

	if a.JSON {
		b, _ := json.Marshal(me) // strings only
		return a.PrintResult(string(b))
	}
	return a.PrintResult(me.Name + " may: " + cmp.Or(strings.Join(me.May, ", "), "nothing"))
}

func (a *app) tokenCmd() *cobra.Command {
	var may []string
	c := &cobra.Command{
		Use: "token NAME", Args: cobra.ExactArgs(1),
		RunE: func(_ *cobra.Command, args []string) error {
			token := "dg_" + rand.Text()
			entry := fmt.Sprintf("%q:\n  may: %s\n  token: %s", args[0], strings.Join(may, ", "), rights.Hash(token))
			_, err := rights.ParseRights(may)
			if err == nil {
				_, err = rights.Parse([]byte(entry))
			}
			if err != nil {
				return command.Errorf(command.Usage, "%w", err)
			}

			if a.JSON {
				b, _ := json.Marshal(map[string]string{"token": token, "entry": entry}) // strings only
				return a.PrintResult(string(b))
			}
			a.PrintNote("the token of %q, which is shown only now: %s", args[0], token)
			return a.PrintResult("\n" + entry) // the file's last line may have no end
		},
	}
	c.Flags().StringSliceVar(&may, "may", []string{"look"}, "`rights` of the token: metrics, observe, look, raise, operate, join, upload, backup")
	return c
}
