// The default structured logger, its level and loggers derived from it.
package main

import (
	"log"
	"log/slog"
	"os"
	"strings"

	"corpus/internal/steps"
)

func withoutTime(_ []string, a slog.Attr) slog.Attr {
	if a.Key == slog.TimeKey {
		return slog.Attr{}
	}
	return a
}

func main() {
	var level slog.LevelVar
	slog.SetDefault(slog.New(slog.NewTextHandler(os.Stdout, &slog.HandlerOptions{Level: &level, ReplaceAttr: withoutTime})))
	group := slog.Group("user", "name", strings.ToUpper("ada"), "id", 7)
	steps.InTurn(
		func() { slog.Debug("hidden"); slog.Info("shown", group) },
		func() { level.Set(slog.LevelDebug) },
		func() { slog.SetDefault(slog.With("request", 1)) },
		func() { slog.Debug("now shown") },
		func() { log.Print("through log") },
	)
}
