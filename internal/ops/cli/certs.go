package cli

import (
	"encoding/json"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/distgear/distgear/internal/config/settings"
	"github.com/distgear/distgear/internal/net/certs"
	"github.com/distgear/distgear/internal/ops/cli/command"
)

// certsFlags holds the flags of the command "certs".
type certsFlags struct {
	hosts, clients []string
	renew          bool
	validity       time.Duration
}

func (a *app) certsCmd() *cobra.Command {
	var flags certsFlags
	c := &cobra.Command{
		Use: "certs DIR", Args: cobra.ExactArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			if c.Flags().Changed("valid") && flags.validity <= 0 {
				return command.Errorf(command.Usage, "--valid must be positive")
			}
			requests, err := flags.requests(certs.Issued(args[0]))
			if err != nil {
				return command.Errorf(command.Usage, "%w", err)
			}

			for _, r := range requests {
				folder, err := certs.Issue(args[0], r)
				if err != nil {
					return command.Errorf(command.Failed, "%w", err)
				}
				if a.JSON {
					b, _ := json.Marshal(map[string]string{"name": r.Name, "dir": folder}) // strings cannot fail
					folder = string(b)
				}
				if err := a.PrintResult(folder); err != nil {
					return err
				}
			}
			a.PrintNote("copy each directory to its machines and name it in DISTGEAR_TLS; keep the directory %s here, and keep it secret", certs.AuthorityFolder)
			return nil
		},
	}

	f := c.Flags()
	f.StringSliceVar(&flags.hosts, "hub", nil, "comma-separated names or IP addresses of the `hosts` of hubs and gateways")
	f.StringSliceVar(&flags.clients, "node", nil, "comma-separated `names` of nodes or people; each gets a directory (default \"node\" in a new directory)")
	f.BoolVar(&flags.renew, "renew", false, "renew all certificates in the directory")
	f.Var((*durationFlag)(&flags.validity), "valid", "`time` for which the certificates are valid (default 365 days)")
	return c
}

// requests returns the certificates to issue in a directory that has the given ones.
func (f *certsFlags) requests(issued []string) ([]certs.Request, error) {
	const hubName = "hub"
	hosts, names := settings.SplitList(strings.Join(f.hosts, ",")), settings.SplitList(strings.Join(f.clients, ","))
	switch {
	case slices.ContainsFunc(names, func(name string) bool { return strings.EqualFold(name, hubName) }):
		return nil, errors.New("--node hub: that is the name of the hubs' certificate; choose another")
	case f.renew && len(issued) == 0:
		return nil, errors.New("the directory has no certificates to renew")
	case f.renew:
		names = append(names, issued...)
	case len(issued) == 0 && len(names) == 0:
		names = []string{"node"}
	case len(hosts)+len(names) == 0:
		return nil, errors.New("the directory already has certificates: add some with --node or --hub, or give --renew")
	}
	if len(hosts) > 0 || len(issued) == 0 {
		names = append(names, hubName)
	}

	var requests []certs.Request
	var faults []error
	slices.Sort(names)
	for _, name := range slices.Compact(names) {
		r := certs.Request{Name: name, Validity: f.validity}
		if name == hubName {
			r.Hosts = slices.Concat(hosts, []string{"localhost", "127.0.0.1", "::1"})
		}
		requests, faults = append(requests, r), append(faults, r.Check())
	}
	return requests, errors.Join(faults...)
}
