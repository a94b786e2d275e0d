package launch

import (
	"slices"
	"strings"

	"github.com/distgear/distgear/internal/woven/protocol"
)

// addModesOfCopy tells a prepared copy what its hub can do. Only a remote hub may be of an earlier release.
func (o *Options) addModesOfCopy(p *process) {
	if remote, ok := p.link.(interface{ HasStateTools() bool }); ok && !remote.HasStateTools() {
		return
	}

	modes := append(slices.Clone(o.Modes), protocol.ModeStateTools)
	p.cmd.Env = append(p.cmd.Env, protocol.EnvModes+"="+strings.Join(modes, ",")) // package exec keeps the last value
}
