package programs

import (
	"strings"

	"github.com/distgear/distgear/internal/base/bytesize"
	"github.com/distgear/distgear/internal/ops/cli/command"
	"github.com/distgear/distgear/internal/program/launch"
)

// parseMemory returns the bytes of the setting memory, which are zero if it is empty or turned off.
func parseMemory(text string) (int64, error) {
	if text == "" || strings.EqualFold(text, "off") {
		return 0, nil
	}

	bytes, err := bytesize.Parse(text)
	switch {
	case err != nil:
		return 0, command.Errorf(command.Usage, "memory (DISTGEAR_MEMORY): %w", err)
	case bytes > 0 && bytes < launch.MinMemory:
		return 0, command.Errorf(command.Usage, "memory (DISTGEAR_MEMORY) is %s: want at least %s", bytesize.Format(bytes), bytesize.Format(launch.MinMemory))
	}
	return bytes, nil
}

// pages reports whether the settings ask for paging, for which even a single process is woven.
func (p *programCall) pages() bool { return len(p.settings.Paged) > 0 || p.memory > 0 }
