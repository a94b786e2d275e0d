package broker

import (
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"testing"

	"github.com/distgear/distgear/internal/test/testkit/testnats"
)

func dialExternal(t *testing.T, config string, onUp func()) *Conn {
	t.Helper()
	s := testnats.Start(t, config)
	c, err := Dial(t.Context(), ConnConfig{URLs: s.ClientURL(), OnUp: onUp, Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	return c
}

func TestObjects_NamesOfAnyLength(t *testing.T) {
	t.Parallel()
	for server, dial := range map[string]func(t *testing.T) *Conn{
		"embedded": func(t *testing.T) *Conn {
			_, c := startStore(t, ServerConfig{Tier: Memory})
			return c
		},
		"external": func(t *testing.T) *Conn {
			return dialExternal(t, fmt.Sprintf("max_payload: 4MB\njetstream { store_dir: %q }", t.TempDir()), nil)
		},
	} {
		t.Run(server, func(t *testing.T) {
			c := dial(t)
			openLog(t, c, LogConfig{})
			o := c.Objects("log")

			// Lengths on both sides of each server's limit, and that of the longest quoted ID.
			names := map[string]bool{}
			for _, length := range []int{2990, 2994, 2997, 3100, 24_498, 24_501, 25_000, 100_000} {
				name := strings.Repeat("n", length)
				names[name] = true
				if err := o.Put(t.Context(), name, fmt.Append(nil, length)); err != nil {
					t.Fatal(err)
				}
			}
			if err := o.Check(t.Context()); err != nil {
				t.Error(err)
			}

			listed, err := o.List(t.Context())
			if err != nil || len(listed) != len(names) {
				t.Fatalf("%d objects are listed: %v", len(listed), err)
			}
			for _, object := range listed {
				if got, err := o.Get(t.Context(), object.Name); err != nil || !names[object.Name] || string(got) != fmt.Sprint(len(object.Name)) {
					t.Errorf("a name of %d bytes has %q: %v", len(object.Name), got, err)
				}
				if err := o.Delete(t.Context(), object.Name); err != nil {
					t.Error(err)
				}
				if _, err := o.Get(t.Context(), object.Name); !errors.Is(err, ErrNoObject) || len(err.Error()) > 1000 {
					t.Errorf("after its deletion: %.1000v", err)
				}
			}

			if listed, err = o.List(t.Context()); err != nil || len(listed) > 0 || c.nc.Stats().Reconnects > 0 {
				t.Errorf("%d objects are left, after %d reconnections: %v", len(listed), c.nc.Stats().Reconnects, err)
			}
		})
	}
}

// Earlier releases use the NATS client's store directly, with every name that the server accepts.
func TestObjects_LongNamesOfEarlierReleases(t *testing.T) {
	t.Parallel()
	theirs, ours := strings.Repeat("t", 20_000), strings.Repeat("o", 20_000)
	_, embedded := startStore(t, ServerConfig{Tier: Memory})
	external := dialExternal(t, fmt.Sprintf("max_control_line: 32KB\njetstream { store_dir: %q }", t.TempDir()), nil)

	for _, c := range []*Conn{embedded, external} {
		openLog(t, c, LogConfig{})
		o := c.Objects("log")
		if err := o.Put(t.Context(), ours, []byte("ours")); err != nil {
			t.Fatal(err)
		}
		earlier := o.bucket.(longNames).ObjectStore
		if _, err := earlier.PutBytes(t.Context(), theirs, []byte("theirs")); err != nil {
			t.Fatal(err)
		}

		if got, err := o.Get(t.Context(), theirs); err != nil || string(got) != "theirs" {
			t.Errorf("this release reads %q: %v", got, err)
		}
		if got, err := earlier.GetBytes(t.Context(), ours); c == embedded && (err != nil || string(got) != "ours") {
			t.Errorf("the earlier release reads %q: %v", got, err)
		}
	}
}
