package cli

import (
	"cmp"
	"fmt"
	"runtime"
	"runtime/debug"

	"github.com/spf13/cobra"

	"github.com/distgear/distgear"
)

func (a *app) versionCmd() *cobra.Command {
	return &cobra.Command{
		Use: "version", Args: cobra.NoArgs,
		RunE: func(*cobra.Command, []string) error {
			// Many commits have the same Version; the module's version names the tag or the commit.
			build, platform := "(devel)", runtime.GOOS+"/"+runtime.GOARCH
			if info, ok := debug.ReadBuildInfo(); ok {
				build = cmp.Or(info.Main.Version, build)
			}

			if a.JSON {
				return a.PrintResult(fmt.Sprintf(`{"version":%q,"build":%q,"go":%q,"platform":%q}`, distgear.Version, build, runtime.Version(), platform))
			}
			if err := a.PrintResult("distgear " + distgear.Version); err != nil {
				return err
			}
			a.PrintNote("built from %s with %s for %s", build, runtime.Version(), platform)
			return nil
		},
	}
}
