package cli

import (
	"bufio"
	"context"
	"io"
	"net/http/httptest"
	"regexp"
	"strings"
	"testing"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/gateway"
	"github.com/distgear/distgear/internal/ops/cli/command"
	"github.com/distgear/distgear/space"
)

// serveSpace starts a gateway whose node has a space with three tuples.
func serveSpace(t *testing.T) (url string, table *space.Space[space.Tuple]) {
	t.Helper()
	n, err := distgear.Join(t.Context(), distgear.Config{})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = n.Leave(context.Background()) })
	server := httptest.NewServer(gateway.New(n, gateway.Config{}))
	t.Cleanup(server.Close)

	table = space.New[space.Tuple](n, "a/table")
	if _, err := table.WriteAll(t.Context(), []space.Tuple{{"fork", 1}, {"fork", 2}, {"<\x1b[2J\u009b\u202e\n>", 3}}); err != nil {
		t.Fatal(err)
	}
	return server.URL, table
}

func TestSpaces(t *testing.T) {
	url, _ := serveSpace(t)
	for _, c := range []struct {
		args string
		code command.Exit
		want string
	}{
		{"", command.OK, `^NAME +ENTRIES +CLAIMED .*\na/table +3 +0 `},
		{"--json", command.OK, `^{"name":"a/table","entries":3,`},
		{"show a/table", command.OK, `^name +a/table\nentries +3\n`},
		{"count a/table 0=fork", command.OK, `^2\n$`},
		{"read a/table 0=fork 1>1", command.OK, `^ID .* VALUE\n2 +2 +- +0 +\["fork",2\]\n$`},
		{"read a/table 1=3", command.OK, regexp.QuoteMeta(`["<\u001b[2J\u009b\u202e\n>",3]`)},
		{"read a/table --json --limit 1", command.OK, `^there are more.*\n{"id":1,"revision":1,"value":\["fork",1\]}\n$`},
		{"read a/table fork", command.Usage, `want FIELD=VALUE`},
		{"read none", command.NeverRan, `there is no space "none"`},
	} {
		var out strings.Builder
		code := Run(t.Context(), append([]string{"spaces", "--gateway", url}, strings.Fields(c.args)...), nil, &out, &out)
		if code != c.code || !regexp.MustCompile(c.want).MatchString(out.String()) {
			t.Errorf("%s: exit code %d\n%s", c.args, code, &out)
		}
	}
}

// watchSpace runs a watch of the space of serveSpace until the test ends. It returns a function that
// compares the end of the next line.
func watchSpace(t *testing.T, url string) (expect func(want string)) {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	r, w := io.Pipe()
	t.Cleanup(func() {
		cancel()
		_, _ = io.Copy(io.Discard, r) // until the command has ended
	})
	go func() {
		defer w.Close()
		if code := Run(ctx, []string{"spaces", "read", "a/table", "1=2", "--watch", "--gateway", url}, nil, w, w); code != command.OK {
			t.Errorf("exit code %d", code)
		}
	}()

	lines := bufio.NewScanner(r)
	return func(want string) {
		t.Helper()
		if !lines.Scan() || !strings.HasSuffix(lines.Text(), want) {
			t.Fatalf("got %q, want %q", lines.Text(), want)
		}
	}
}

func TestSpaces_Watch(t *testing.T) {
	url, table := serveSpace(t)
	expect := watchSpace(t, url)
	expect("VALUE")
	expect(`["fork",2]`)
	if _, err := table.TakeUpTo(t.Context(), 3); err != nil {
		t.Error(err)
	}
	expect(`taken      2  ["fork",2]`)
}

func TestSpaces_WatchWaitsForItsSpace(t *testing.T) {
	url, table := serveSpace(t)
	if err := table.Destroy(t.Context()); err != nil {
		t.Fatal(err)
	}
	expect := watchSpace(t, url)
	expect(`there is no space "a/table" yet; waiting until there is`)

	if _, err := table.Write(t.Context(), space.Tuple{"spoon", 2}); err != nil {
		t.Fatal(err)
	}
	expect("VALUE")
	expect(`["spoon",2]`)
}
